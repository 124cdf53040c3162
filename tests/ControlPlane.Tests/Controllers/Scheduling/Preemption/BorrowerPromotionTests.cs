using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>One node with 4 CPUs. Four pods of the queue <c>batch</c> request them, and lend 2.</summary>
public sealed class BorrowerPromotionTests : IDisposable
{
    private static readonly App Lender = new("lender", "batch"), Borrower = new("borrower", "batch");
    private static readonly App Next = new("next", "batch");

    private readonly SteppedCluster _cluster = new();

    public BorrowerPromotionTests()
    {
        _cluster.AddNode("n", cpu: 4);
        _cluster.AddQueue("batch", "'tier':'preemptible'");
        _cluster.AddQueue("other");
        _cluster.Add(Lender, 4, "n");
        var report = new RevocableCapacity(2000, 0, _cluster.Time.GetUtcNow());
        _cluster.Api.Patch(new(Node.Resource, null, "n"),
            Given.Parse($"{{'metadata':{{'annotations':{{'{RevocableCapacity.Annotation}':'{report}'}}}}}}"));
    }

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(1, false, null)]
    [InlineData(1, true, null)]
    [InlineData(2, false, null)]
    [InlineData(2, true, null)]
    [InlineData(1, false, "high")]
    public async Task New_pods_leave_room_for_their_queues_borrowers(int cpu, bool endTogether, string? priorityClass)
    {
        await BorrowAsync(Borrower with { Cpu = cpu, PriorityClass = priorityClass });
        await ReplaceLendersAsync(Next, endTogether);
        Assert.Equal(2, _cluster.Running("next").Count);

        _cluster.ChangeLeader();
        await _cluster.SettleAsync();
        Assert.Equal((2, 0), (_cluster.Running("next").Count, _cluster.VictimCount));
        Assert.All(_cluster.Running("borrower"), pod => Assert.True(Reclaiming.IsRevocable(pod)));

        _cluster.Running("borrower").ForEach(_cluster.Remove);
        await _cluster.SettleAsync();
        Assert.Equal(4, _cluster.Running("next").Count);
    }

    [Theory]
    [InlineData("batch", "high")]
    [InlineData("other", null)]
    public async Task A_higher_priority_or_another_queue_gets_all_regular_capacity(string queue, string? priorityClass)
    {
        await BorrowAsync(Borrower);
        _cluster.Running("lender").ForEach(_cluster.Remove);
        _cluster.Add(new("next", queue) { PriorityClass = priorityClass }, 4);
        await _cluster.SettleAsync();
        Assert.Equal((4, 0), (_cluster.Running("next").Count, _cluster.VictimCount));
    }

    [Fact]
    public async Task A_higher_tier_preempts_promoted_borrowers()
    {
        await BorrowAsync(Borrower);
        await ReplaceLendersAsync(Next, endTogether: true);
        _cluster.Add(new("web", "other", Cpu: 4));
        await _cluster.SettleAsync();
        Assert.Equal((1, 4), (_cluster.Running("web").Count, _cluster.VictimCount));
    }

    [Fact]
    public async Task A_borrower_that_does_not_fit_is_not_promoted_and_holds_back_only_its_own_queue()
    {
        await LeaveTooLittleForBorrowerAsync();
        _cluster.Add(Next, 3);
        await _cluster.SettleAsync();
        Assert.Empty(_cluster.Running("next"));
        Assert.DoesNotContain(_cluster.State.PodsOn("n"), pod => pod.IsPromotedBorrower);
        Assert.Contains("would displace a borrower", SteppedCluster.MessageOf(_cluster.Pending("next")[0]));

        _cluster.Add(new("late", "other"));
        await _cluster.SettleAsync();
        Assert.Equal((1, 0), (_cluster.Running("late").Count, _cluster.VictimCount));
    }

    [Fact]
    public async Task A_pod_that_would_displace_a_large_borrower_starts_on_another_node()
    {
        await LeaveTooLittleForBorrowerAsync();
        _cluster.AddNode("empty", cpu: 8);
        _cluster.Add(Next);
        await _cluster.SettleAsync();
        Assert.Equal("empty", Assert.Single(_cluster.Running("next")).Spec.NodeName);
        Assert.DoesNotContain(_cluster.State.PodsOn("n"), pod => pod.IsPromotedBorrower);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(3, false)]
    [InlineData(3, true)]
    [InlineData(4, true)]
    public async Task Pods_that_have_waited_leave_room_for_their_queues_borrowers(int cpu, bool reserves)
    {
        var job = BacklogCluster.JobOf("job", "batch", gpus: 0);
        _cluster.Running("lender").ForEach(_cluster.Remove);
        _cluster.Add(job, 4, "n");
        await BorrowAsync(Borrower);
        _cluster.Add(Next with { Cpu = cpu }, 4);
        await _cluster.SettleAsync();
        var report = new RevocableCapacity(2000, 0, _cluster.Time.GetUtcNow());
        _cluster.Api.Patch(new(Node.Resource, null, "n"),
            Given.Parse($"{{'metadata':{{'annotations':{{'{RevocableCapacity.Annotation}':'{report}'}}}}}}"));
        _cluster.Time.Advance(TimeSpan.FromSeconds(2));
        if (reserves)
        {
            _cluster.Remove(_cluster.Running("job")[0]);
            _cluster.Add(job);
            await _cluster.SettleAsync();
            Assert.Single(_cluster.State.Reserving);
        }

        foreach (var lender in _cluster.Running("job"))
        {
            _cluster.Remove(lender);
            await _cluster.SettleAsync();
        }

        Assert.Equal((2, 2 / cpu), (_cluster.Running("borrower").Count, _cluster.Running("next").Count));
    }

    // The borrower of 2 CPUs then depends on one that is lent and one that is free.
    private async Task LeaveTooLittleForBorrowerAsync()
    {
        await BorrowAsync(Borrower with { Cpu = 2 });
        foreach (var lender in _cluster.Running("lender").Skip(1)) _cluster.Remove(lender);
        _cluster.Add(new("web", "other"), 2, "n");
    }

    private async Task BorrowAsync(App app)
    {
        _cluster.Add(app, 2 / app.Cpu);
        await _cluster.SettleAsync();
        Assert.Equal(2 / app.Cpu, _cluster.Running(app.Name).Count(Reclaiming.IsRevocable));
        // Later pods lend nothing until the next report.
        _cluster.Time.Advance(TimeSpan.FromSeconds(10));
    }

    private async Task ReplaceLendersAsync(App app, bool endTogether)
    {
        _cluster.Add(app, 4);
        foreach (var lender in _cluster.Running("lender"))
        {
            _cluster.Remove(lender);
            if (!endTogether) await _cluster.SettleAsync();
        }

        await _cluster.SettleAsync();
    }
}
