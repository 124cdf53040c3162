using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Steps;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Core;

/// <summary>
/// Transfers leadership when the leader's disk is slow or full. While it is full, notifies all members, so that they
/// reject new writes instead of forwarding them.
/// </summary>
internal sealed class LeaderDisk(RaftNode node, ReplicaCoreOptions options, IReplicaIO io)
{
    private readonly DiskMonitor _monitor = new(options.ElectionTicks);
    private (ReplicaId Leader, string Problem, long Tick)? _reported;
    private long _nowTick;

    // The notification is repeated well before it expires, so that one lost message has no effect.
    private int RepeatTicks => Math.Max(1, options.ElectionTicks / 2);

    private int ExpiryTicks => 2 * options.ElectionTicks;

    /// <summary>The leader's disk-full error, or null if none is known.</summary>
    public string? Problem
    {
        get
        {
            if (node.Leader == node.Self) return _monitor.Full;
            return _reported is { } reported && reported.Leader == node.Leader
                && _nowTick - reported.Tick <= ExpiryTicks
                ? reported.Problem
                : null;
        }
    }

    public void Written(ulong number) => _monitor.Written(number, node.LastIndex, _nowTick);

    public void Durable(ulong number) => _monitor.Durable(number, MostUpToDateVoter().Match, _nowTick);

    /// <param name="problem">This member's disk-full error, or null if space is available again.</param>
    public void SetFull(string? problem)
    {
        _monitor.Full = problem;
        BroadcastDiskFull();
    }

    public void OnDiskFull(PeerMessage.DiskFull full) =>
        _reported = full.Problem.Length == 0 ? null : (full.From, full.Problem, _nowTick);

    public void Tick(Effects effects)
    {
        _nowTick++;
        if (node.Role != Role.Leader) return;
        if (_monitor.Full is not null && _nowTick % RepeatTicks == 0) BroadcastDiskFull();
        var (peer, match) = MostUpToDateVoter();
        if (peer is { } target && node.TransferTarget is null
            && _monitor.ShouldTransferLeadership(match, node.Commit, _nowTick))
        {
            node.Step(new Input.Transfer(target), effects);
        }
    }

    private void BroadcastDiskFull()
    {
        if (node.Role != Role.Leader) return;
        foreach (var member in node.Configuration.Members)
        {
            if (member.Id != node.Self) io.Send(new PeerMessage.DiskFull(node.Self, member.Id, _monitor.Full ?? ""));
        }
    }

    /// <summary>
    /// Returns the other voter with the highest match index. Returns none if this member is not the leader.
    /// </summary>
    private (ReplicaId? Peer, LogIndex Match) MostUpToDateVoter()
    {
        (ReplicaId? Peer, LogIndex Match) furthest = (null, LogIndex.Zero);
        if (node.Role != Role.Leader) return furthest;
        foreach (var voter in node.Configuration.Voters)
        {
            if (voter.Id != node.Self && node.MatchOf(voter.Id) is { } match && match > furthest.Match)
            {
                furthest = (voter.Id, match);
            }
        }

        return furthest;
    }
}
