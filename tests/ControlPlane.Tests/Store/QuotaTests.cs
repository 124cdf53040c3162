using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;
using static ControlPlane.Tests.Store.Keys;

namespace ControlPlane.Tests.Store;

public sealed class QuotaTests
{
    [Fact]
    public void A_write_that_would_exceed_the_quota_is_rejected_atomically_as_no_space()
    {
        var state = Limited(10);
        state.Run(Put("a", "1234"));
        var before = state.View;

        var rejected = Assert.IsType<RejectedResult>(
            state.Apply(Always(Delete("a"), Put("b", "1"), Put("c", "123456789"))));

        Assert.Equal(Rejection.NoSpace, rejected.Rejection);
        Assert.Contains("quota of 10", rejected.Reason);
        Assert.Equal(1, state.SpaceRejections);
        Assert.Equal(
            (before.StateHash, before.LiveBytes, "a=1234"),
            (state.View.StateHash, state.View.LiveBytes, state.View.Line()));
        Assert.Equal(2, state.Run(Put("b", "1234")).Revision.Value);
    }

    [Fact]
    public void A_full_store_accepts_deletes_compaction_revocation_and_writes_that_do_not_grow()
    {
        var state = Limited(1000);
        state.Apply(new GrantLease(new LeaseId(1), 10));
        state.Run(Put("a", "1234"), Put("b", "1234", 1), Put("c", "1234"));
        state.Apply(new SetQuota(5));

        state.Run(Put("a", "4321"));
        state.Run(Put("a", "1"), Put("d", "1"));
        state.Run(Delete("c"));
        Assert.IsType<CompactResult>(state.Apply(new Compact(state.View.Revision)));
        Assert.Empty(Assert.IsType<LeaseResult>(state.Apply(new RevokeLease(new LeaseId(1)))).Unknown);
        Assert.Equal(("a=1 d=1", 4L), (state.View.Line(), state.View.LiveBytes));
        state.Run(Put("a", "12"));
    }

    [Fact]
    public void Of_a_batch_only_what_does_not_fit_is_rejected()
    {
        var state = Limited(6);
        var result = Assert.IsType<BatchResult>(
            state.Apply(new Batch([Always(Put("a", "12")), Always(Put("b", "1234")), Always(Put("c", "12"))])));
        Assert.Equal(
            [typeof(TransactionResult), typeof(RejectedResult), typeof(TransactionResult)],
            result.Transactions.Select(one => one.GetType()));
        Assert.Equal("a=12 c=12", state.View.Line());
    }

    [Fact]
    public void The_corrupt_alarm_blocks_writes()
    {
        var state = Limited(100);
        state.Run(Put("a", "1"));
        state.Apply(new SetAlarm(new Alarm(3, AlarmKind.Corrupt), IsRaised: true));

        Assert.Equal(Rejection.Corrupt, Assert.IsType<RejectedResult>(state.Apply(Always(Put("a", "2")))).Rejection);
        Assert.Empty(
            Assert.IsType<AlarmResult>(
                state.Apply(new SetAlarm(new Alarm(3, AlarmKind.Corrupt), IsRaised: false))).Alarms);
        state.Run(Put("a", "2"));
    }

    [Fact]
    public void Many_small_keys_and_many_leases_fill_a_store_too()
    {
        var state = Limited(100_000);
        state.CountOverhead();
        var count = 0;
        while (state.Apply(Always(Put($"{count}", ""))) is TransactionResult) count++;
        Assert.InRange(count, 300, 1_000);

        state.Run(DeleteRange("0", ":"));
        Assert.Equal(0, state.View.LiveBytes);
        count = 0;
        while (state.Apply(new GrantLease(new LeaseId(count + 1), 10)) is LeaseResult) count++;
        Assert.InRange(count, 100, 1_000);
        Assert.Equal(2, state.SpaceRejections);
        Assert.Equal(
            Rejection.NoSpace,
            Assert.IsType<RejectedResult>(state.Apply(new GrantLease(new LeaseId(count + 1), 10))).Rejection);

        var restored = StoreState.Restore(state.View.Head, state.View.Range(default, null));
        Assert.Equal(
            (state.View.LiveBytes, state.View.FullStateHash), (restored.View.LiveBytes, restored.View.FullStateHash));
    }

    private static StoreState Limited(long quotaBytes)
    {
        var state = new StoreState();
        state.Apply(new SetQuota(quotaBytes));
        return state;
    }
}
