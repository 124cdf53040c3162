using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Steps;
using ControlPlane.Replica.Messages;

namespace ControlPlane.Replica.Core;

/// <summary>
/// Transfers leadership when the leader's disk is slow or full. While any member's disk is full, notifies the others,
/// which show that to operators and, if it is the leader's, reject new writes instead of forwarding them.
/// </summary>
internal sealed class LeaderDisk(RaftNode node, ReplicaCoreOptions options, IReplicaIO io, HashSet<ReplicaId> full)
{
    private readonly DiskMonitor _monitor = new(options.ElectionTicks);
    private readonly Dictionary<ReplicaId, (string Problem, long Tick)> _reported = [];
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
            return node.Leader is { } leader ? _reported.GetValueOrDefault(leader).Problem : null;
        }
    }

    public void Written(ulong number) => _monitor.Written(number, node.LastIndex, _nowTick);

    public void Durable(ulong number) => _monitor.Durable(number, MostUpToDateVoter().Match, _nowTick);

    /// <param name="problem">This member's disk-full error, or null if space is available again.</param>
    public void SetFull(string? problem)
    {
        _monitor.Full = problem;
        _ = problem is null ? full.Remove(node.Self) : full.Add(node.Self);
        BroadcastDiskFull();
    }

    public void OnDiskFull(PeerMessage.DiskFull report)
    {
        _reported[report.From] = (report.Problem, _nowTick);
        full.Add(report.From);
        if (report.Problem.Length == 0) Forget(report.From);
    }

    public void Tick(Effects effects)
    {
        _nowTick++;
        foreach (var (member, report) in _reported)
        {
            if (_nowTick - report.Tick > ExpiryTicks) Forget(member);
        }

        if (_monitor.Full is not null && _nowTick % RepeatTicks == 0) BroadcastDiskFull();
        if (node.Role != Role.Leader) return;
        var (peer, match) = MostUpToDateVoter();
        if (peer is { } target && node.TransferTarget is null
            && _monitor.ShouldTransferLeadership(match, node.Commit, _nowTick))
        {
            node.Step(new Input.Transfer(target), effects);
        }
    }

    private void Forget(ReplicaId member)
    {
        _reported.Remove(member);
        full.Remove(member);
    }

    private void BroadcastDiskFull()
    {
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
