using ControlPlane.Raft;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Core;

/// <summary>Tracks the local tick of the last message from each peer, and the information from its handshake.</summary>
internal sealed class PeerContacts(ReplicaId self, PeerInfo? own)
{
    private readonly Dictionary<ReplicaId, long> _lastContactTick = [];
    private readonly Dictionary<ReplicaId, PeerInfo> _peerInfos = own is null ? [] : new() { [self] = own };

    public IReadOnlyDictionary<ReplicaId, PeerInfo> PeerInfos => _peerInfos;

    /// <summary>The members whose disk is full, maintained by <see cref="LeaderDisk"/>.</summary>
    public HashSet<ReplicaId> FullDisks { get; } = [];

    public void RecordContact(ReplicaId peer, long nowTick) => _lastContactTick[peer] = nowTick;

    public void RecordPeerInfo(ReplicaId peer, PeerInfo peerInfo) => _peerInfos[peer] = peerInfo;

    /// <summary>
    /// Returns the ticks since the peer's last message, or since startup if there was none. 0 for this member.
    /// </summary>
    public long SilentTicks(ReplicaId peer, long nowTick) =>
        peer == self ? 0 : nowTick - _lastContactTick.GetValueOrDefault(peer);
}
