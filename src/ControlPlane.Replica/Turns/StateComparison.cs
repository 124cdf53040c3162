using ControlPlane.Raft;
using ControlPlane.Replica.Messages;
using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.Replica.Turns;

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
internal sealed class StateComparison(
    TurnOptions options, ReplicaId self, Func<IReadOnlyList<ReplicaId>> members, LogIndex applied,
    Action<PeerMessage> send) : ILeaderDuty
{
    // The number of consecutive rounds without a majority hash before an alarm is raised. Tolerates a lost message but
    // still reacts quickly.
    private const int UndecidedRoundsMax = 3;

    private readonly Dictionary<ReplicaId, ulong> _answers = [];
    private LogIndex _applied = applied;
    private PeerMessage.AskHash? _asked;
    private (LogIndex Index, ulong Hash)? _told;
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
            _answers.Clear();
            _undecidedRounds = 0;
            return null;
        }

        if (_nowTick % options.CompareTicks != 0) return null;
        var suspects = Undecided();
        Ask(state);
        if (isWaiting) return null;
        var raised = state.View.Alarms;
        var suspect = suspects.FirstOrDefault(member => !raised.Contains(new Alarm(member.Value, AlarmKind.Corrupt)));
        return suspect == default ? null : new SetAlarm(new Alarm(suspect.Value, AlarmKind.Corrupt), IsRaised: true);
    }

    /// <summary>Called after each applied entry.</summary>
    public void Applied(LogIndex index, ReplicaState state)
    {
        _applied = index;
        if (_asked is { } asked && asked.Index <= index) Answer(asked, state);
    }

    /// <summary>Resets the check after a snapshot replaced the state.</summary>
    public void Restart(LogIndex index) => (_applied, _asked, _told) = (index, null, null);

    public void Receive(PeerMessage.AskHash asked, ReplicaState state)
    {
        if (asked.Index <= _applied) Answer(asked, state);
        else _asked = asked;
    }

    /// <exception cref="StateDivergedException">This member's state differs from the majority's.</exception>
    public void Receive(PeerMessage.AnswerHash answer)
    {
        if (answer.Index != _comparedAt || _answers.Count == 0) return;
        _answers[answer.From] = answer.Hash;
        if (MajorityHash() is not { } right) return;
        _undecidedRounds = 0;
        if (_answers[self] != right) throw Diverged(_comparedAt, _answers[self], right);
        foreach (var (member, hash) in _answers)
        {
            if (hash != right) send(new PeerMessage.HashDiffers(self, member, _comparedAt, right));
        }
    }

    /// <exception cref="StateDivergedException">This member's state differs from the majority's.</exception>
    public void Receive(PeerMessage.HashDiffers differs)
    {
        if (_told is { } told && told.Index == differs.Index && told.Hash != differs.Hash)
        {
            throw Diverged(told.Index, told.Hash, differs.Hash);
        }
    }

    private static StateDivergedException Diverged(LogIndex index, ulong own, ulong right) => new(
        $"the state of this member differs from that of the majority after entry {index} (hash {own:x16}, theirs " +
        $"{right:x16}). Its memory or disk is damaged, or it "
        + "runs a different binary. It is stopping so that no client reads from it. Restart it once; if this "
        + "happens again, remove the member and add it again");

    private void Ask(ReplicaState state)
    {
        _comparedAt = _applied;
        _answers.Clear();
        _answers[self] = state.Hash;
        foreach (var member in members().Where(member => member != self))
        {
            send(new PeerMessage.AskHash(self, member, _comparedAt));
        }
    }

    // A member that is already past the index cannot compute that hash. It takes part in the next round.
    private void Answer(PeerMessage.AskHash asked, ReplicaState state)
    {
        _asked = null;
        if (asked.Index != _applied) return;
        _told = (_applied, state.Hash);
        send(new PeerMessage.AnswerHash(self, asked.From, _applied, state.Hash));
    }

    private ulong? MajorityHash()
    {
        var all = members();
        foreach (var group in _answers.Where(answer => all.Contains(answer.Key)).GroupBy(answer => answer.Value))
        {
            if (2 * group.Count() > all.Count) return group.Key;
        }

        return null;
    }

    /// <summary>
    /// Ends a round. After several rounds without a majority, returns the members that differ from this one.
    /// </summary>
    private List<ReplicaId> Undecided()
    {
        if (_answers.Count == 0) return [];
        var own = _answers[self];
        var different = _answers.Where(answer => answer.Value != own).Select(answer => answer.Key).Order().ToList();
        _undecidedRounds = different.Count > 0 && MajorityHash() is null ? _undecidedRounds + 1 : 0;
        return _undecidedRounds >= UndecidedRoundsMax ? different : [];
    }
}
