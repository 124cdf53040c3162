using ControlPlane.Raft;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Turns;

/// <summary>Tracks the local tick of the last message from each peer, and the information from its handshake.</summary>
internal sealed class PeerContacts(ReplicaId self, Introduction? own)
{
    private readonly Dictionary<ReplicaId, long> _heardAtTick = [];
    private readonly Dictionary<ReplicaId, Introduction> _introductions = own is null ? [] : new() { [self] = own };

    public IReadOnlyDictionary<ReplicaId, Introduction> Introductions => _introductions;

    public void Heard(ReplicaId peer, long nowTick) => _heardAtTick[peer] = nowTick;

    public void Introduced(ReplicaId peer, Introduction introduction) => _introductions[peer] = introduction;

    /// <summary>
    /// Returns the ticks since the peer's last message, or since startup if there was none. 0 for this member.
    /// </summary>
    public long SilentTicks(ReplicaId peer, long nowTick) =>
        peer == self ? 0 : nowTick - _heardAtTick.GetValueOrDefault(peer);
}
