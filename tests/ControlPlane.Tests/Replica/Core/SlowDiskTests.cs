using ControlPlane.Replica;
using ControlPlane.Replica.Core;
using static ControlPlane.Tests.Store.Keys;

namespace ControlPlane.Tests.Replica.Core;

/// <summary>Tests a leader whose disk hangs or is full while the other disks are healthy.</summary>
public sealed class SlowDiskTests
{
    private readonly CoreGroup _group = new(3);

    public SlowDiskTests() => _group.TickUntil(() => _group.Members.Any(member => member.Core.Node.IsReady));

    [Fact]
    public void A_leader_whose_disk_hangs_transfers_leadership_and_its_writes_complete()
    {
        var slow = _group.Leader;
        slow.IsDiskHeld = true;
        var outcome = slow.Propose(Always(Put("a", "1")));

        _group.TickUntil(() => _group.Members.Any(member => member != slow && member.Core.Node.IsReady));

        Assert.InRange(slow.Core.Node.Term.Value, 1UL, 2UL);
        slow.ReleaseDisk();
        _group.Tick(2);
        Assert.IsType<ProposalOutcome.Committed>(outcome());
    }

    [Fact]
    public void A_snapshot_that_became_due_while_the_last_was_written_follows_without_a_further_write()
    {
        var group = new CoreGroup(1, ReplicaCoreOptions.Default with { SnapshotEntries = 10 });
        group.TickUntil(() => group.Members[0].Core.Node.IsReady);
        var held = group.Leader.HeldSnapshots = [];
        for (var number = 0; number < 30; number++) group.Leader.Propose(Always(Put("a", $"{number}")));

        group.Leader.Inbox.Add(Assert.Single(held));
        group.RunUntilIdle();

        Assert.Equal(2, held.Count);
    }

    [Fact]
    public void A_leader_whose_disk_is_full_transfers_leadership_and_writes_continue()
    {
        var full = _group.Leader;
        full.IsDiskHeld = true;
        full.Inbox.Add(new ReplicaInput.DiskFull("no space left"));
        _group.TickUntil(() => _group.Members.Any(member => member != full && member.Core.Node.IsReady));
        Assert.IsType<ProposalOutcome.Committed>(_group.Leader.Propose(Always(Put("a", "1")))());
    }

    [Fact]
    public void All_members_reject_writes_only_while_the_leaders_disk_is_full()
    {
        var full = _group.Leader;
        var follower = _group.Members.First(member => member != full);
        full.Inbox.Add(new ReplicaInput.DiskFull("no space left"));
        _group.RunUntilIdle();

        Assert.Contains(
            "the leader's disk is full: no space left",
            Assert.IsType<ProposalOutcome.Rejected>(follower.Propose(Always(Put("a", "1")))()).Reason);
        Assert.IsType<ProposalOutcome.Rejected>(full.Propose(Always(Put("a", "1")))());

        full.Inbox.Add(new ReplicaInput.DiskFull(null));
        _group.RunUntilIdle();
        Assert.IsType<ProposalOutcome.Committed>(follower.Propose(Always(Put("a", "1")))());
    }
}
