using ControlPlane.Raft.Elections;
using ControlPlane.Raft.Messages;
using ControlPlane.Raft.Replication;
using ControlPlane.Raft.Steps;

namespace ControlPlane.Raft.Consensus;

// Failure detection by the transport's hints (ADR 196). Nothing here changes the term, the vote or the log.
public sealed partial class RaftNode
{
    // A leader that is reported as exited but still sends heartbeats is followed until it misses this many.
    private const int MissedHeartbeatsMax = 2;

    private readonly Dictionary<ReplicaId, PeerHint> _hints = [];
    private Failover? _failover;

    private PeerHint LeaderHint => Leader is { } leader ? HintOf(leader) : PeerHint.None;

    /// <summary>Returns the latest hint for a peer.</summary>
    public PeerHint HintOf(ReplicaId peer) => _hints.GetValueOrDefault(peer);

    /// <summary>
    /// Returns true if this member would have started an election or stepped down by now, but waits for this slow peer.
    /// </summary>
    public bool IsWaitingFor(ReplicaId peer) =>
        LeaderTerm?.IsWaitingFor(peer) ?? (peer == Leader && _electionTimer.IsSuspended);

    /// <summary>Returns true if this member is the leader, and a snapshot for the peer is in flight.</summary>
    public bool IsSendingSnapshotTo(ReplicaId peer) => LeaderTerm?.ProgressOf(peer)?.State == ProgressState.Snapshot;

    private void SetHint(ReplicaId peer, PeerHint hint, Effects effects)
    {
        if (hint == PeerHint.None) _hints.Remove(peer);
        else _hints[peer] = hint;
        if (hint == PeerHint.Exited && Role == Role.Follower && peer == Leader) StartFailover(effects);
    }

    private void TickElectionTimer(Effects effects)
    {
        _failover?.Tick();
        if (_failover is { IsExpired: true }) _failover = null;

        _electionTimer.Tick(isLeaderHostUp: LeaderHint == PeerHint.Acknowledging);
        // The leader's last messages can arrive after the hint.
        var hasLeaderExited = LeaderHint == PeerHint.Exited
            && _electionTimer.Elapsed > MissedHeartbeatsMax * Options.HeartbeatTicks;
        if (hasLeaderExited) StartFailover(effects);
        else if (_electionTimer.IsExpired) StartPreVote(effects);
    }

    private void StartFailover(Effects effects)
    {
        Leader = null;
        _electionTimer.ForgetLeader();
        StartPreVote(effects);
        if (Role == Role.PreCandidate) _failover = new Failover(PreVoteRequestTo(Self), Options.ElectionTicks);
    }

    /// <summary>Returns false if the request loses the tie-break of a failover. Yields to one that wins it.</summary>
    private bool BreakTie(PreVoteRequest request, Effects effects)
    {
        if (_failover is null || _failover.Term != request.Term || request.Term != Term.Next) return true;
        if (_failover.TryPrefer(request))
        {
            if (Role == Role.PreCandidate) BecomeFollower(Term, null, effects);
            return true;
        }

        // The requester ignored this member's request if that arrived before its own hint.
        if (Role == Role.PreCandidate && !_failover.HasYielded) effects.Messages.Add(PreVoteRequestTo(request.From));
        return false;
    }

    // A leader that has stepped down or restarted has a live host too, but is not worth waiting for.
    private void ForgetLeaderIfItCampaigns(Message message)
    {
        if (message is PreVoteRequest && message.From == Leader && message.Term > Term) Leader = null;
    }
}
