using ControlPlane.Raft;
using ControlPlane.Replica.Messages;
using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.Replica.Core;

/// <summary>
/// Detects divergence by comparing state hashes. The leader periodically requests each follower's hash at an index that
/// it has applied, and followers respond when they apply that index. A member that differs from the majority stops. If
/// no hash has a majority, the leader raises the CORRUPT alarm.
/// </summary>
/// <param name="options">Provides the check interval.</param>
/// <param name="self">This member.</param>
/// <param name="members">All members that hold a state, including this one.</param>
/// <param name="applied">The applied index at startup.</param>
/// <param name="send">Sends a message, without a delivery guarantee.</param>
internal sealed class StateHashChecker(
    ReplicaCoreOptions options, ReplicaId self, Func<IReadOnlyList<ReplicaId>> members, LogIndex applied,
    Action<PeerMessage> send) : ILeaderTask
{
    // The number of consecutive rounds without a majority hash before an alarm is raised. Tolerates a lost message but
    // still reacts quickly.
    private const int UndecidedRoundsMax = 3;

    private readonly Dictionary<ReplicaId, ulong> _hashes = [];
    private LogIndex _applied = applied;
    private PeerMessage.HashRequest? _pendingRequest;
    private (LogIndex Index, ulong Hash)? _reported;
    private LogIndex _comparedAt;
    private long _nowTick;
    private int _undecidedRounds;

    /// <exception cref="StateDivergedException">
    /// This member is the leader, and its state differs from the majority's.
    /// </exception>
    public Command? Tick(bool isLeading, bool isWaiting, ReplicaState state)
    {
        _nowTick++;
        if (!isLeading)
        {
            _hashes.Clear();
            _undecidedRounds = 0;
            return null;
        }

        if (_nowTick % options.CompareTicks != 0) return null;
        var suspects = EndRound();
        RequestHashes(state);
        if (isWaiting) return null;
        var raised = state.View.Alarms;
        var suspect = suspects.FirstOrDefault(member => !raised.Contains(new Alarm(member.Value, AlarmKind.Corrupt)));
        return suspect == default ? null : new SetAlarm(new Alarm(suspect.Value, AlarmKind.Corrupt), IsRaised: true);
    }

    /// <summary>Called after each applied entry.</summary>
    public void OnApplied(LogIndex index, ReplicaState state)
    {
        _applied = index;
        if (_pendingRequest is { } request && request.Index <= index) Respond(request, state);
    }

    /// <summary>Resets the check after a snapshot replaced the state.</summary>
    public void Restart(LogIndex index)
    {
        _applied = index;
        _pendingRequest = null;
        _reported = null;
    }

    public void Receive(PeerMessage.HashRequest request, ReplicaState state)
    {
        if (request.Index <= _applied) Respond(request, state);
        else _pendingRequest = request;
    }

    /// <exception cref="StateDivergedException">This member's state differs from the majority's.</exception>
    public void Receive(PeerMessage.HashResponse response)
    {
        if (response.Index != _comparedAt || _hashes.Count == 0) return;
        _hashes[response.From] = response.Hash;
        if (MajorityHash() is not { } right) return;
        _undecidedRounds = 0;
        if (_hashes[self] != right) throw Diverged(_comparedAt, _hashes[self], right);
        foreach (var (member, hash) in _hashes)
        {
            if (hash != right) send(new PeerMessage.HashMismatch(self, member, _comparedAt, right));
        }
    }

    /// <exception cref="StateDivergedException">This member's state differs from the majority's.</exception>
    public void Receive(PeerMessage.HashMismatch differs)
    {
        if (_reported is { } reported && reported.Index == differs.Index && reported.Hash != differs.Hash)
        {
            throw Diverged(reported.Index, reported.Hash, differs.Hash);
        }
    }

    private static StateDivergedException Diverged(LogIndex index, ulong own, ulong right) => new(
        $"the state of this member differs from that of the majority after entry {index} (hash {own:x16}, theirs " +
        $"{right:x16}). Its memory or disk is damaged, or it "
        + "runs a different binary. It is stopping so that no client reads from it. Restart it once; if this "
        + "happens again, remove the member and add it again");

    private void RequestHashes(ReplicaState state)
    {
        _comparedAt = _applied;
        _hashes.Clear();
        _hashes[self] = state.Hash;
        foreach (var member in members().Where(member => member != self))
        {
            send(new PeerMessage.HashRequest(self, member, _comparedAt));
        }
    }

    // A member that is already past the index cannot compute that hash. It takes part in the next round.
    private void Respond(PeerMessage.HashRequest request, ReplicaState state)
    {
        _pendingRequest = null;
        if (request.Index != _applied) return;
        _reported = (_applied, state.Hash);
        send(new PeerMessage.HashResponse(self, request.From, _applied, state.Hash));
    }

    private ulong? MajorityHash()
    {
        var all = members();
        foreach (var group in _hashes.Where(response => all.Contains(response.Key)).GroupBy(response => response.Value))
        {
            if (2 * group.Count() > all.Count) return group.Key;
        }

        return null;
    }

    /// <summary>
    /// Ends a round. After several rounds without a majority, returns the members that differ from this one.
    /// </summary>
    private List<ReplicaId> EndRound()
    {
        if (_hashes.Count == 0) return [];
        var own = _hashes[self];
        var different = _hashes.Where(response => response.Value != own).Select(
            response => response.Key).Order().ToList();
        _undecidedRounds = different.Count > 0 && MajorityHash() is null ? _undecidedRounds + 1 : 0;
        return _undecidedRounds >= UndecidedRoundsMax ? different : [];
    }
}
