using ControlPlane.Raft;
using ControlPlane.Raft.Entries;
using ControlPlane.Replica;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Tests.Store;
using static ControlPlane.Tests.Store.Keys;

namespace ControlPlane.Tests.Replica.Core;

/// <summary>Tests the leader tasks other than lease expiry, on a standalone state.</summary>
public sealed class LeaderTaskTests
{
    private static readonly MemberId Self = new(5);
    private readonly ReplicaState _state = new();
    private ulong _sequence;

    [Fact]
    public void The_current_leader_compacts_history_older_than_the_retention()
    {
        var task = new AutoCompactor(ReplicaCoreOptions.Default with { HistoryTicks = 100 });
        var revisionAt = new List<long>();
        for (var tick = 0; tick < 1000; tick++)
        {
            if (tick < 500) Apply(Always(Put("a", $"{tick}")));
            revisionAt.Add(_state.View.Revision.Value);
            // Another member is the leader for a while. Samples from that time count once this member leads again.
            var isLeading = tick is < 200 or >= 300;
            if (task.Tick(isLeading, isWaiting: false, _state) is not { } due) continue;
            Assert.True(isLeading);
            var floor = Assert.IsType<Compact>(due).Floor.Value;
            Assert.InRange(floor, revisionAt[Math.Max(0, tick - 110)], revisionAt[tick - 100]);
            Apply(due);
        }

        Assert.Equal(500, _state.View.CompactionFloor.Value);
        Assert.Equal("a=499", _state.View.Line());
    }

    [Fact]
    public void History_is_not_compacted_automatically_without_a_retention()
    {
        var task = new AutoCompactor(ReplicaCoreOptions.Default with { HistoryTicks = null });
        Apply(Always(Put("a", "1")));
        for (var tick = 0; tick < 1000; tick++) Assert.Null(task.Tick(isLeading: true, isWaiting: false, _state));
    }

    [Fact]
    public void A_leader_proposes_its_quota_once()
    {
        var task = new QuotaAlarm(Self, quotaBytes: 500);
        Assert.Null(task.Tick(isLeading: false, isWaiting: false, _state));
        var due = task.Tick(isLeading: true, isWaiting: false, _state);
        Assert.Equal(new SetQuota(500), due);
        Apply(due!);
        Assert.Null(task.Tick(isLeading: true, isWaiting: false, _state));
        Assert.Null(new QuotaAlarm(Self, quotaBytes: null).Tick(isLeading: true, isWaiting: false, _state));
    }

    [Fact]
    public void A_rejected_write_raises_the_alarm_and_free_space_clears_it()
    {
        var task = new QuotaAlarm(Self, quotaBytes: null);
        Apply(new SetQuota(100));
        Apply(Always(Put("a", new string('v', 95))));
        Assert.Null(task.Tick(isLeading: true, isWaiting: false, _state));

        Apply(Always(Put("b", new string('v', 95))));
        Assert.Null(task.Tick(isLeading: true, isWaiting: true, _state));
        var raise = task.Tick(isLeading: true, isWaiting: false, _state);
        Assert.Equal(new SetAlarm(new Alarm(5, AlarmKind.NoSpace), IsRaised: true), raise);
        Apply(raise!);
        Assert.Null(task.Tick(isLeading: true, isWaiting: false, _state));

        Apply(Always(Put("a", new string('v', 80))));
        var end = task.Tick(isLeading: true, isWaiting: false, _state);
        Assert.Equal(new SetAlarm(new Alarm(5, AlarmKind.NoSpace), IsRaised: false), end);
        Apply(end!);
        Assert.Null(task.Tick(isLeading: true, isWaiting: false, _state));
    }

    [Fact]
    public void A_task_proposes_nothing_while_its_last_proposal_is_pending()
    {
        var asked = new List<(bool IsLeading, bool IsWaiting)>();
        Action? settled = null;
        var tasks = new LeaderTasks([new Eager(asked)]);
        for (var tick = 0; tick < 3; tick++) tasks.Tick(isLeading: true, _state, (_, done) => settled = done);
        settled!();
        tasks.Tick(isLeading: true, _state, (_, _) => { });
        Assert.Equal([false, true, true, false], asked.Select(one => one.IsWaiting));
    }

    private void Apply(Command command)
    {
        _sequence++;
        var payload = ProposalCodec.Encode(
            Self, 1, _sequence, [new NumberedCommand(_sequence, CommandCodec.Encode(command))]);
        _state.Apply(new Entry(new Term(1), new LogIndex(_sequence), EntryKind.Command, payload));
    }

    private sealed class Eager(List<(bool IsLeading, bool IsWaiting)> asked) : ILeaderTask
    {
        public Command? Tick(bool isLeading, bool isWaiting, ReplicaState state)
        {
            asked.Add((isLeading, isWaiting));
            return isWaiting ? null : new Compact(Revision.Zero);
        }
    }
}
