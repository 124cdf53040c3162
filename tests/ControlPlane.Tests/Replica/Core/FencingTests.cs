using ControlPlane.Raft;
using ControlPlane.Replica;
using ControlPlane.Replica.Codecs;
using ControlPlane.Replica.Core;
using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.Tests.Replica.Core;

/// <summary>Tests proposals that are tied to a term (ADR 148).</summary>
public sealed class FencingTests
{
    private readonly CoreGroup _group = new(3);

    public FencingTests() => _group.TickUntil(() => _group.Members.Any(member => member.Core.Node.IsReady));

    private CoreGroup.Member Follower => _group.Members.First(member => member != _group.Leader);

    [Fact]
    public void Only_the_leader_of_the_term_commits_even_if_it_leads_again()
    {
        var first = _group.Leader;
        var term = _group.Leader.Core.Node.Term;
        Assert.IsType<ProposalOutcome.Committed>(Propose(first, term)());
        Assert.IsType<ProposalOutcome.Fenced>(Propose(Follower, term)());
        foreach (var next in (CoreGroup.Member[])[Follower, first])
        {
            _group.Leader.Inbox.Add(new ReplicaInput.Transfer(next.Core.Node.Self));
            _group.TickUntil(() => next.Core.Node.IsReady);
            Assert.IsType<ProposalOutcome.Fenced>(Propose(first, term)());
        }

        Assert.Equal(1, first.Core.State.View.Revision.Value);
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 1)]
    public void A_partitioned_leader_forwards_only_untied_proposals_when_it_returns(bool isTied, long revision)
    {
        var deposed = _group.Isolated = _group.Leader;
        var outcome = Propose(deposed, isTied ? deposed.Core.Node.Term : null);
        _group.TickUntil(() => _group.Members.Any(member => member != deposed && member.Core.Node.IsReady));
        _group.Isolated = null;
        _group.Tick(20);

        Assert.IsType(isTied ? typeof(ProposalOutcome.Unknown) : typeof(ProposalOutcome.Committed), outcome());
        Assert.All(_group.Members, member => Assert.Equal(revision, member.Core.State.View.Revision.Value));
    }

    private Func<ProposalOutcome?> Propose(CoreGroup.Member member, Term? term)
    {
        ProposalOutcome? outcome = null;
        var put = new Transaction([], [new Operation.Put("k"u8.ToArray(), default, LeaseId.None)], []);
        member.Inbox.Add(new ReplicaInput.Propose(CommandCodec.Encode(put), ended => outcome = ended, term));
        _group.RunUntilIdle();
        return () => outcome;
    }
}
