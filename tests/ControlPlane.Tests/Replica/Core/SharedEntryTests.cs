using ControlPlane.Raft;
using ControlPlane.Raft.Consensus;
using ControlPlane.Raft.Entries;
using ControlPlane.Replica;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.Tests.Replica.Core;

/// <summary>Tests the batching of proposals into one entry (ADR 16).</summary>
public sealed class SharedEntryTests
{
    [Fact]
    public void Pending_bytes_are_limited_without_a_quorum()
    {
        var group = new CoreGroup(
            3, ReplicaCoreOptions.Default with { PendingProposalBytesMax = 10_000, RequestTicks = 3 });
        var member = group.Members[0];
        var put = new Transaction([], [new Operation.Put("a"u8.ToArray(), new byte[4_000], LeaseId.None)], []);
        Func<ProposalOutcome?>[] outcomes = [member.Propose(put), member.Propose(put), member.Propose(put)];
        Assert.Null(outcomes[1]());
        Assert.Contains("waiting to be committed", Assert.IsType<ProposalOutcome.Rejected>(outcomes[2]()).Reason);

        group.TickUntil(() => outcomes[1]() is not null);
        group.TickUntil(() => member.Propose(put)() is ProposalOutcome.Committed);
    }

    [Fact]
    public void Proposals_during_an_fsync_share_the_next_entry_and_get_separate_results()
    {
        var group = Elected();
        var leader = group.Leader;
        var last = leader.Core.Node.LastIndex.Value;
        leader.IsDiskHeld = true;
        var outcomes = Enumerable.Range(0, 10).Select(number => leader.Propose(Put(number))).ToList();
        Assert.Equal(last + 1, leader.Core.Node.LastIndex.Value);
        Assert.All(outcomes, outcome => Assert.Null(outcome()));
        leader.ReleaseDisk();
        group.RunUntilIdle();
        Assert.Equal(last + 2, leader.Core.Node.LastIndex.Value);
        Assert.Equal(
            Enumerable.Range(1, 10).Select(revision => new Revision(revision)),
            outcomes.Select(outcome => RevisionOf(outcome())));
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public void A_busy_member_defers_proposals_once_and_at_most_until_the_next_tick(bool isLeader, bool isFlushed)
    {
        var group = Elected();
        var member = group.Members.First(one => (one == group.Leader) == isLeader);
        member.IsBusy = true;
        for (var round = 0; round < 2; round++)
        {
            var last = group.Leader.Core.Node.LastIndex.Value;
            var outcomes = Enumerable.Range(0, 10).Select(number => member.Propose(Put(number))).ToList();
            Assert.Equal(last, group.Leader.Core.Node.LastIndex.Value);

            if (isFlushed) member.Inbox.Add(ReplicaInput.FlushProposals.One);
            else member.IsTickDue = true;
            group.RunUntilIdle();

            Assert.Equal(last + 1, group.Leader.Core.Node.LastIndex.Value);
            Assert.All(outcomes, outcome => Assert.IsType<ProposalOutcome.Committed>(outcome()));
        }
    }

    [Fact]
    public void Proposals_forwarded_in_one_iteration_become_one_entry()
    {
        var group = Elected();
        var last = group.Leader.Core.Node.LastIndex.Value;
        var follower = group.Members.First(member => member != group.Leader);
        var outcomes = new List<ProposalOutcome>();
        for (var number = 0; number < 5; number++)
        {
            follower.Inbox.Add(new ReplicaInput.Propose(CommandCodec.Encode(Put(number)), outcomes.Add));
        }

        group.RunUntilIdle();
        Assert.Equal(last + 1, group.Leader.Core.Node.LastIndex.Value);
        Assert.Equal([1, 2, 3, 4, 5], outcomes.Select(outcome => RevisionOf(outcome).Value));
    }

    [Fact]
    public void Proposals_resent_in_a_different_batch_are_applied_once()
    {
        var state = new ReplicaState();
        Assert.Equal([1UL, 2UL], Apply(state, 1, 2));
        Assert.Equal([3UL], Apply(state, 2, 3));
        Assert.Equal(3, state.View.Revision.Value);
    }

    private static CoreGroup Elected()
    {
        var group = new CoreGroup(3);
        group.TickUntil(() => group.Members.Any(member => member.Core.Node is { Role: Role.Leader, IsReady: true }));
        return group;
    }

    private static Transaction Put(int number) =>
        new([], [new Operation.Put(BitConverter.GetBytes(number), new byte[] { 1 }, LeaseId.None)], []);

    private static Revision RevisionOf(ProposalOutcome? outcome) =>
        Assert.IsType<TransactionResult>(Assert.IsType<ProposalOutcome.Committed>(outcome).Result).Revision;

    private static IEnumerable<ulong> Apply(ReplicaState state, params ulong[] sequences)
    {
        var payload = ProposalCodec.Encode(
            new MemberId(3), 1, 1,
            [.. sequences.Select(sequence => new NumberedCommand(sequence, CommandCodec.Encode(Put((int)sequence))))]);
        return state.Apply(new Entry(new Term(1), new LogIndex(1), EntryKind.Command, payload))
            .Select(applied => applied.Id.Sequence);
    }
}
