using ControlPlane.Raft;
using ControlPlane.Replica.Core;

namespace ControlPlane.Tests.Replica.Core;

/// <summary>Tests the disk monitor with an election timeout of ten ticks and about one write per tick.</summary>
public sealed class DiskMonitorTests
{
    private readonly DiskMonitor _monitor = new(electionTicks: 10);
    private long _tick;
    private ulong _number;

    [Fact]
    public void A_fast_disk_keeps_leadership()
    {
        for (var write = 0; write < 1000; write++) Assert.False(Write(durationTicks: write % 5, isOtherAhead: true));
    }

    [Fact]
    public void Repeatedly_slow_writes_trigger_one_transfer_and_a_cooldown()
    {
        var writes = 0;
        while (!Write(durationTicks: 6, isOtherAhead: true)) writes++;
        Assert.InRange(writes, 7, 8);
        var from = _tick;
        while (!Write(durationTicks: 6, isOtherAhead: true)) writes++;
        Assert.InRange(_tick - from, 600, 610);
    }

    [Fact]
    public void There_is_no_transfer_if_all_disks_are_slow() =>
        Assert.All(Enumerable.Range(0, 200), _ => Assert.False(Write(durationTicks: 9, isOtherAhead: false)));

    [Fact]
    public void A_few_slow_writes_among_many_do_not_count()
    {
        for (var write = 0; write < 1000; write++)
        {
            Assert.False(Write(durationTicks: write % 15 < 7 ? 9 : 0, isOtherAhead: true));
        }
    }

    [Fact]
    public void A_stuck_write_triggers_a_transfer_after_an_election_timeout()
    {
        _monitor.Written(1, new LogIndex(1), 0);
        Assert.False(_monitor.ShouldTransferLeadership(new LogIndex(1), LogIndex.Zero, 10));
        Assert.False(_monitor.ShouldTransferLeadership(LogIndex.Zero, LogIndex.Zero, 11));
        Assert.True(_monitor.ShouldTransferLeadership(new LogIndex(1), LogIndex.Zero, 11));
        Assert.False(_monitor.ShouldTransferLeadership(new LogIndex(1), LogIndex.Zero, 12));
    }

    [Fact]
    public void A_full_disk_triggers_an_immediate_transfer_to_an_up_to_date_voter()
    {
        _monitor.Full = "no space left";
        Assert.False(_monitor.ShouldTransferLeadership(new LogIndex(4), new LogIndex(5), 1));
        Assert.True(_monitor.ShouldTransferLeadership(new LogIndex(5), new LogIndex(5), 2));
        Assert.False(_monitor.ShouldTransferLeadership(new LogIndex(5), new LogIndex(5), 3));
        Assert.True(_monitor.ShouldTransferLeadership(new LogIndex(5), new LogIndex(5), 42));
    }

    private bool Write(int durationTicks, bool isOtherAhead)
    {
        var number = ++_number;
        _monitor.Written(number, new LogIndex(number), _tick);
        var furthest = new LogIndex(isOtherAhead ? number : number - 1);
        for (var tick = 0; tick < durationTicks; tick++)
        {
            if (_monitor.ShouldTransferLeadership(furthest, LogIndex.Zero, ++_tick)) return true;
        }

        _monitor.Durable(number, furthest, _tick);
        return _monitor.ShouldTransferLeadership(furthest, LogIndex.Zero, ++_tick);
    }
}
