using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Core;

/// <summary>
/// Finds the members whose messages arrive but whose log does not advance, whatever the reason. The leader decides, and
/// notifies the others, so that every server lists the same.
/// </summary>
internal sealed class StalledMembers(RaftNode node, ReplicaCoreOptions options, PeerContacts contacts, IReplicaIO io)
{
    private readonly Dictionary<ReplicaId, (LogIndex Match, int Ticks)> _behind = [];
    private IReadOnlyList<ReplicaId> _stalled = [];
    private long _reportedAtTick;

    public bool Contains(ReplicaId member) => _stalled.Contains(member);

    public void Receive(PeerMessage.Stalled report, long nowTick)
    {
        if (report.From != node.Leader) return;
        _stalled = report.Members;
        _reportedAtTick = nowTick;
    }

    public void Tick(long nowTick)
    {
        if (node.Role != Role.Leader)
        {
            _behind.Clear();
            if (nowTick - _reportedAtTick > 2 * options.ElectionTicks) _stalled = [];
            return;
        }

        var wasEmpty = _stalled.Count == 0;
        var others = node.Configuration.Members.Select(member => member.Id).Where(id => id != node.Self).ToList();
        foreach (var peer in others) Count(peer, nowTick);
        _stalled = others.FindAll(peer => _behind[peer].Ticks >= options.StallTicks);
        var isDue = _stalled.Count == 0 ? !wasEmpty : nowTick - _reportedAtTick >= options.ElectionTicks / 2;
        if (!isDue) return;
        _reportedAtTick = nowTick;
        foreach (var peer in others) io.Send(new PeerMessage.Stalled(node.Self, peer, _stalled));
    }

    private void Count(ReplicaId peer, long nowTick)
    {
        var match = node.MatchOf(peer) ?? LogIndex.Zero;
        var (before, ticks) = _behind.GetValueOrDefault(peer);
        var isSilent = contacts.SilentTicks(peer, nowTick) > options.ElectionTicks;
        if (isSilent || match != before || match >= node.Commit) ticks = 0;
        else if (!node.IsSendingSnapshotTo(peer) && ticks < options.StallTicks) ticks++;
        _behind[peer] = (match, ticks);
    }
}
