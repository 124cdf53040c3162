using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>One node with 8 CPUs, of which the pod <c>web</c> requests 7 and lends 6.</summary>
public sealed class RevocableSchedulingTests : IAsyncDisposable
{
    private const string Preemptible = "'tier':'preemptible'", Mark = Reclaiming.RevocableAnnotation;

    private readonly OfferCluster _cluster = new();

    public RevocableSchedulingTests()
    {
        _cluster.AddNode("n", 8);
        _cluster.AddPod("web", 7, more: "'nodeName':'n'");
        _cluster.Report("n", 6);
    }

    private List<Pod> Borrowers => [.. _cluster.Api.All<Pod>().Where(Reclaiming.IsRevocable)];

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Regular_capacity_is_used_first_and_a_new_leader_does_not_lend_the_rest_twice()
    {
        _cluster.AddQueue("a", Preemptible);
        AddPods("a", 8);
        await RunAsync();
        Assert.False(Reclaiming.IsRevocable(await _cluster.BoundAsync("a0")));
        Assert.Equal(6, Borrowers.Count);

        await _cluster.StopAsync();
        _cluster.AddPod("late", 1, "a");
        await RunAsync();
        Assert.Equal(6, Borrowers.Count);
        _cluster.Remove(Borrowers[0]);
        Assert.True(Reclaiming.IsRevocable(await _cluster.BoundAsync("a7")));
    }

    [Fact]
    public async Task A_borrower_may_use_unrequested_capacity_and_a_regular_pod_gets_it_nevertheless()
    {
        _cluster.AddQueue("a", Preemptible);
        _cluster.AddPod("large", 7, "a");
        await RunAsync();
        _cluster.AddPod("regular", 1);
        Assert.False(Reclaiming.IsRevocable(await _cluster.BoundAsync("regular")));
        Assert.True(Assert.Single(Borrowers).IsAlive);
    }

    [Theory]
    [InlineData("")]
    [InlineData("'schedulingGroup':{'podGroupName':'gang'}")]
    public void A_nominated_borrower_does_not_start_on_what_a_regular_pod_has_just_taken(string regularSpec)
    {
        _cluster.AddQueue("a", Preemptible);
        _cluster.AddNode("full", 1);
        _cluster.AddPod("victim", 1, more: "'nodeName':'full'");
        _cluster.AddPod("regular", 1, more: regularSpec);
        _cluster.AddPod("peer", 0, more: regularSpec);
        _cluster.AddPod("borrower", 7, "a");
        var state = new ClusterState();
        state.Apply(Given.Added(Given.PodGroup("gang", minCount: 2)));
        var objects = _cluster.Api.All().OrderBy(item => item.Resource == Pod.Resource);
        foreach (var item in _cluster.Api.All(Namespace.Resource).Concat(objects)) state.Apply(Given.Added(item));
        state.Refresh();

        var regular = state.Waiting.Single(pod => pod.Pod.Name == "regular");
        var peer = state.Waiting.Single(pod => pod.Pod.Name == "peer");
        var borrower = state.Waiting.Single(pod => pod.Pod.Name == "borrower");
        state.SetVictim(state.PodsOn("full").Single(), true);
        state.Nominate(regular, state.Nodes.RowOf("full"));
        state.Nominate(peer, state.Nodes.RowOf("full"));
        borrower.Queue.ChangeClass(borrower, borrower.Class.AsRevocable(state.Nodes));
        state.Nominate(borrower, state.Nodes.RowOf("n"));

        Assert.Equal(["peer", "regular"], HoldStarter.StartPods(state).Select(pod => pod.Pod.Name).Order());
        Assert.Equal("n", regular.NodeName);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Queues_share_by_weight_whichever_comes_first(bool isLate)
    {
        _cluster.AddPod("rest", 1);
        _cluster.AddQueue("a", Preemptible);
        _cluster.AddQueue("b", Preemptible + ",'weight':2");
        AddPods("a", 6);
        if (!isLate) AddPods("b", 6);
        await RunAsync();
        if (isLate)
        {
            AddPods("b", 6);
            await _cluster.FinishVictimsAsync(4);
        }

        await _cluster.UntilAsync(() => Borrowers.Count(pod => pod.IsAlive) == 6, "six borrowers");
        Assert.Equal("aabbbb", string.Concat(Borrowers.Select(pod => pod.Metadata.Namespace)));
    }

    [Theory]
    [InlineData("none")]
    [InlineData("tier")]
    [InlineData("parent queue")]
    [InlineData("borrower")]
    [InlineData("lender")]
    [InlineData("stale report")]
    [InlineData("report older than the lender")]
    [InlineData("malformed report")]
    public async Task Each_obstacle_keeps_a_pod_from_borrowing(string obstacle)
    {
        _cluster.AddQueue("top", obstacle == "parent queue" ? "'revocable':false" : "");
        _cluster.AddQueue("a", "'parent':'top'" + (obstacle == "tier" ? "" : "," + Preemptible));
        _cluster.AddPod("p", 6, "a");
        if (obstacle == "borrower") Annotate("a", "p", $"'{Reclaiming.BorrowAnnotation}':'false'");
        if (obstacle == "lender") Annotate("ns", "web", $"'{Reclaiming.LendAnnotation}':'false'");
        if (obstacle == "stale report") _cluster.Advance(TimeSpan.FromSeconds(181));
        if (obstacle == "report older than the lender") _cluster.Report("n", 6, ageSeconds: 5);
        if (obstacle == "malformed report")
        {
            PatchNode($"'metadata':{{'annotations':{{'{RevocableCapacity.Annotation}':'cpu=6,memory='}}}}");
        }

        await RunAsync();
        Assert.Equal(obstacle == "none" ? 1 : 0, Borrowers.Count);
    }

    [Fact]
    public async Task A_larger_report_admits_more_borrowers_up_to_the_limit_of_their_queue()
    {
        _cluster.Report("n", 1);
        _cluster.AddQueue("a", Preemptible + ",'limit':{'cpu':3}");
        AddPods("a", 5);
        await RunAsync();
        Assert.Single(Borrowers);
        _cluster.Report("n", 6);
        await _cluster.BoundAsync("a2");
        Assert.Equal(2, Borrowers.Count);
    }

    [Fact]
    public async Task A_regular_pod_takes_the_pod_slot_of_a_borrower_whose_grace_period_is_capped()
    {
        PatchNode("'status':{'allocatable':{'pods':'2'}}");
        _cluster.AddQueue("a", Preemptible);
        _cluster.AddPod("p", 2, "a", "'terminationGracePeriodSeconds':9999");
        await RunAsync();
        _cluster.AddPod("regular", 1);
        var victim = Assert.Single(await _cluster.FinishVictimsAsync(1));
        Assert.Equal(("p", 30), (victim.Metadata.Name, victim.Metadata.DeletionGracePeriodSeconds));
        await _cluster.BoundAsync("regular");
    }

    [Fact]
    public async Task Not_even_an_administrator_can_forge_change_or_remove_the_mark()
    {
        _cluster.AddQueue("a", Preemptible);
        _cluster.AddPod("p", 2, "a");
        await RunAsync();
        foreach (var subresource in (string?[])[null, "status"])
        {
            Annotate("a", "p", $"'{Mark}':null", subresource);
            Assert.Throws<ApiException>(() => Annotate("a", "p", $"'{Mark}':'false'", subresource));
            Assert.Throws<ApiException>(() => Annotate("ns", "web", $"'{Mark}':'true'", subresource));
        }

        _cluster.Api.Create(Pod.Resource, TaskOf("forged", 1, $"'{Mark}':'true'").Pods[0]);
        Assert.Equal("p", Assert.Single(Borrowers).Metadata.Name);
        Assert.Contains("must be \"true\" or \"false\"", Assert.Throws<ApiException>(() => _cluster.Api.Create(
            Pod.Resource, TaskOf("typo", 1, $"'{Reclaiming.LendAnnotation}':'no'").Pods[0])).Message);
    }

    [Fact]
    public async Task The_offer_decides_whether_a_task_is_revocable_also_under_a_new_leader()
    {
        _cluster.AddFramework("f", "'tasks':9,'resources':{'cpu':1},'revocable':true");
        _cluster.Start();
        await _cluster.UntilAsync(() => _cluster.Api.All<Offer>().Count == 2, "two offers");
        await _cluster.StopAsync();
        _cluster.Start();
        var offers = _cluster.Api.All<Offer>().OrderBy(offer => offer.Count).ToList();
        Assert.Equal([(null, 1), (true, 6)], offers.Select(one => (one.Spec.Revocable, one.AmountOf("cpu").Value)));

        await _cluster.RespondAsync(offers[0], TaskOf("regular", 1, $"'{Mark}':'true'"));
        await Assert.ThrowsAsync<ApiException>(
            () => _cluster.RespondAsync(offers[1], TaskOf("t", 1, $"'{Reclaiming.BorrowAnnotation}':'false'")));
        await _cluster.RespondAsync(offers[1], TaskOf("revocable", 4, $"'{Mark}':'false'"));
        Assert.Equal("revocable", Assert.Single(Borrowers).Metadata.Name);
        Assert.Equal(2, (await _cluster.OfferAsync("f")).Count);

        // Offers are checked periodically, and one check can precede the report's removal.
        PatchNode($"'metadata':{{'annotations':{{'{RevocableCapacity.Annotation}':null}}}}");
        _cluster.IsClockRunning = true;
        await _cluster.UntilAsync(() => _cluster.Api.All<Offer>().Count == 0, "the offer is rescinded");
        Assert.True(_cluster.Elapsed < TimeSpan.FromSeconds(60), "the offer only expired");
    }

    private static OfferResponse TaskOf(string name, int cpu, string annotations)
    {
        var pod = Given.PodDocument(name, Given.Requesting($"{cpu}", "'nodeName':'n'"));
        pod["metadata"]!["annotations"] = Given.Parse($"{{{annotations}}}");
        return new([pod], 0);
    }

    private void AddPods(string queue, int count)
    {
        for (var index = 0; index < count; index++) _cluster.AddPod($"{queue}{index}", 1, queue);
    }

    private void Annotate(string place, string pod, string annotations, string? subresource = null) =>
        _cluster.Api.Patch(new(Pod.Resource, place, pod),
            Given.Parse($"{{'metadata':{{'annotations':{{{annotations}}}}}}}"), subresource);

    private void PatchNode(string fields) =>
        _cluster.Api.Patch(new(Node.Resource, null, "n"), Given.Parse($"{{{fields}}}"));

    private Task RunAsync()
    {
        _cluster.Start();
        return _cluster.UntilAsync(
            () => _cluster.Api.All<Pod>().All(pod => pod.IsBound || pod.Status.Conditions.Find("PodScheduled") is { }),
            "every pod was considered");
    }
}
