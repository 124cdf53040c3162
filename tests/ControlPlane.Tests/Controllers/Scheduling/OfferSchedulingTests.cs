using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Views;

namespace ControlPlane.Tests.Controllers.Scheduling;

public sealed class OfferSchedulingTests : IAsyncDisposable
{
    private const string Greedy = "'tasks':1000,'resources':{'cpu':1}", WholeNode = Greedy + ",'wholeNode':true";
    private const string NoPreemption = "'priorityClassName':'patient'";

    private readonly OfferCluster _cluster = new();

    public OfferSchedulingTests() => _cluster.Api.Create(ControlPlane.Api.Kinds.PriorityClasses.PriorityClass.Resource,
        Given.Parse("{'metadata':{'name':'patient'},'value':0,'preemptionPolicy':'Never'}"));

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Offers_and_pods_share_by_weight_and_the_frameworks_of_a_queue_share_equally()
    {
        _cluster.AddNode("n", 12);
        _cluster.AddQueue("heavy", "'weight':2");
        _cluster.AddFramework("a", Greedy, "heavy");
        _cluster.AddFramework("b", Greedy, "heavy");
        for (var i = 0; i < 12; i++) _cluster.AddPod($"p{i}", 1);
        _cluster.Start();
        await _cluster.UntilAsync(
            () => _cluster.Api.All<Pod>().All(pod => pod.Status.Conditions.Length > 0), "every pod was considered");
        Assert.Equal([4, 4], _cluster.Api.All<Offer>().Select(offer => offer.Count));
        Assert.Equal(4, _cluster.Api.All<Pod>().Count(pod => pod.IsBound));
        Assert.Contains("is offered to a framework of another namespace",
            _cluster.Api.All<Pod>().First(pod => !pod.IsBound).Status.Conditions.Find("PodScheduled")!.Message);
    }

    [Theory]
    [InlineData(Greedy)]
    [InlineData(WholeNode)]
    public async Task Offers_and_tasks_stay_within_the_limit_of_the_queue(string spec)
    {
        _cluster.AddNode("n", 10);
        _cluster.AddQueue("team", "'limit':{'cpu':3}");
        _cluster.AddFramework("f", spec, "team");
        _cluster.Start();
        var offer = await _cluster.OfferAsync("f");
        Assert.Equal(3, offer.AmountOf("cpu").Value);
        await _cluster.RespondAsync(offer, TaskOf(cpu: 2));
        Assert.Equal(1, (await _cluster.OfferAsync("f")).AmountOf("cpu").Value);
    }

    [Fact]
    public async Task An_offer_counts_toward_the_share_of_a_queue_but_not_as_running_pods()
    {
        _cluster.AddNode("n", 4);
        _cluster.AddQueue("team");
        _cluster.AddPod("p", 1, "team");
        _cluster.AddFramework("f", Greedy, "team");
        _cluster.Start();
        _cluster.IsClockRunning = true;
        var status = await _cluster.Api.Until(
            () => _cluster.Api.All(Queue.Resource).Select(queue => queue.ToDocument()["status"])
                .FirstOrDefault(one => $"{one?["share"]}" == "100%"),
            "the queue has the whole node");
        Assert.Equal("""{"cpu":"1","pods":"1"}""", status["used"]!.ToJsonString());
    }

    [Fact]
    public async Task A_production_pod_rescinds_an_offer_at_once_instead_of_preempting_a_pod()
    {
        _cluster.AddNode("n", 4);
        _cluster.AddQueue("shop", "'tier':'production'");
        _cluster.AddPod("batch", 2);
        _cluster.AddFramework("f", WholeNode);
        _cluster.Start();
        var offer = await _cluster.OfferAsync("f");
        _cluster.AddPod("web", 2, "shop");
        await _cluster.BoundAsync("web");
        Assert.True((await _cluster.BoundAsync("batch")).IsAlive);
        var late = await Assert.ThrowsAsync<ApiException>(() => _cluster.RespondAsync(offer, TaskOf(cpu: 1)));
        Assert.True(late.IsConflict);
    }

    [Fact]
    public async Task A_framework_that_never_responds_loses_its_offer_to_another_and_gets_an_event()
    {
        _cluster.AddNode("n", 4);
        _cluster.AddFramework("silent", WholeNode);
        _cluster.Start();
        await _cluster.OfferAsync("silent");
        _cluster.AddFramework("next", Greedy);
        _cluster.IsClockRunning = true;
        await _cluster.OfferAsync("next");
        await _cluster.UntilAsync(
            () => _cluster.Api.All<Event>()
                .Any(one => one is { Reason: "OfferExpired", InvolvedObject.Name: "silent" }),
            "an event");
    }

    [Fact]
    public async Task Declined_capacity_goes_to_a_pod_although_the_framework_has_the_smaller_share()
    {
        _cluster.AddNode("n", 4);
        _cluster.AddQueue("idle");
        _cluster.AddPod("running", 2, more: "'nodeName':'n'");
        _cluster.AddPod("pending", 2, more: NoPreemption);
        _cluster.AddFramework("f", WholeNode, "idle");
        _cluster.Start();
        await _cluster.RespondAsync(await _cluster.OfferAsync("f"), new([], RefuseSeconds: 0));
        await _cluster.BoundAsync("pending");
    }

    [Fact]
    public async Task A_flood_of_declines_is_throttled()
    {
        _cluster.AddNode("n", 4);
        _cluster.AddFramework("flood", WholeNode);
        _cluster.Start();
        for (var i = 0; i < 101; i++) await _cluster.RespondAsync(await _cluster.OfferAsync("flood"), new([], 0));
        await _cluster.UntilAsync(() => _cluster.Api.All<Offer>().Count == 0, "no offers");
        _cluster.AddFramework("other", Greedy);
        Assert.Equal(4, (await _cluster.OfferAsync("other")).Count);
    }

    [Fact]
    public async Task A_declined_node_is_skipped_until_the_framework_revives()
    {
        _cluster.AddNode("a", 4);
        _cluster.AddNode("b", 8);
        _cluster.AddFramework("f", "'resources':{'cpu':1}");
        _cluster.Start();
        foreach (var node in (string[])["a", "b"])
        {
            var offer = await _cluster.OfferAsync("f");
            Assert.Equal(node, offer.Spec.NodeName);
            await _cluster.RespondAsync(offer, new([]));
        }

        _cluster.Api.Patch(new(Framework.Resource, "ns", "f"), Given.Parse("{'spec':{'reviveToken':'2'}}"));
        Assert.Equal("a", (await _cluster.OfferAsync("f")).Spec.NodeName);
    }

    [Fact]
    public async Task A_revival_right_after_a_decline_clears_its_filter()
    {
        _cluster.AddNode("n", 4);
        _cluster.AddFramework("f", WholeNode);
        _cluster.Start();
        for (var i = 0; i < 20; i++)
        {
            await _cluster.RespondAsync(await _cluster.OfferAsync("f"), new([], RefuseSeconds: 3600));
            _cluster.Api.Patch(new(Framework.Resource, "ns", "f"), Given.Parse($"{{'spec':{{'reviveToken':'{i}'}}}}"));
        }

        Assert.Equal("n", (await _cluster.OfferAsync("f")).Spec.NodeName);
    }

    [Fact]
    public async Task A_new_leader_holds_an_offer_until_it_has_seen_the_tasks()
    {
        _cluster.AddNode("n", 4);
        _cluster.AddFramework("f", WholeNode);
        _cluster.Start();
        var offer = await _cluster.OfferAsync("f");
        await _cluster.StopAsync();
        _cluster.AddPod("pending", 2, more: NoPreemption);
        _cluster.Start();
        await _cluster.UntilAsync(() => _cluster.Api.All<Pod>()[0].Status.Conditions.Length > 0, "it was considered");

        var stall = new TaskCompletionSource();
        _cluster.Api.DelayOf = kind => kind == Pod.Resource ? stall.Task : Task.CompletedTask;
        await _cluster.RespondAsync(offer, TaskOf(cpu: 3));
        await _cluster.UntilAsync(() => _cluster.Api.Find<Offer>("ns", offer.Metadata.Name) is null, "it is deleted");
        stall.SetResult();
        Assert.Equal(1, (await _cluster.OfferAsync("f")).AmountOf("cpu").Value);
        Assert.False(_cluster.Api.Find<Pod>("ns", "pending")!.IsBound);
    }

    [Fact]
    public async Task Cordoning_a_node_rescinds_its_offer()
    {
        _cluster.AddNode("n", 4);
        _cluster.AddFramework("f", Greedy);
        _cluster.Start();
        await _cluster.OfferAsync("f");
        _cluster.Api.Patch(new(Node.Resource, null, "n"), Given.Parse("{'spec':{'unschedulable':true}}"));
        _cluster.IsClockRunning = true;
        await _cluster.UntilAsync(() => _cluster.Api.All<Framework>()[0].Status.State == "Waiting", "it waits");
        Assert.Contains("were unschedulable", _cluster.Api.All<Framework>()[0].Status.Message);
        Assert.Empty(_cluster.Api.All<Event>());
    }

    [Fact]
    public async Task Pods_and_offers_get_distinct_ports_and_GPUs()
    {
        var node = Given.NodeDocument("n");
        node["status"]!["allocatable"]!["nvidia.com/gpu"] = "4";
        _cluster.Api.Create(Node.Resource, node);
        _cluster.Api.Create(Pod.Resource, Given.PodDocument("fixed",
            "{'nodeName':'n','containers':[{'name':'c','image':'i','ports':[{'hostPort':19001,'containerPort':1}]}]}"));
        _cluster.AddFramework("f", "'tasks':2,'hostPorts':1,'resources':{'nvidia.com/gpu':1}");
        _cluster.Start();
        var offer = await _cluster.OfferAsync("f");
        Assert.Equal([new(19000, 19000), new PortRange(19002, 19002)], offer.Spec.HostPorts.ToList());
        string[] names = ["a", "b", "c", "d"];
        var pods = names.Select(name => Given.Parse($$"""
            {'metadata':{'name':'{{name}}','annotations':{'controlplane.dev/host-ports':'http'} },
             'spec':{'containers':[{'name':'c','image':'i','resources':{'limits':{'nvidia.com/gpu':1} } }]} }
            """)).ToList();
        foreach (var pod in pods[2..]) _cluster.Api.Create(Pod.Resource, pod);
        await Task.WhenAll(names[2..].Select(_cluster.BoundAsync));
        await _cluster.RespondAsync(offer, new(pods[..2]));
        var bound = await Task.WhenAll(names.Select(_cluster.BoundAsync));
        Assert.Equal([19000, 19002, 19003, 19004], bound.Select(pod => pod.Spec.Containers[0].Ports[0].HostPort));
        Assert.Equal(["0", "1", "2", "3"], bound.Select(pod => pod.Metadata.Annotations![Pod.GpusAnnotation]).Order());
        Assert.Equal(DynamicPorts.Count, ControlPlane.Placement.Columns.NodeTable.DynamicPortCount);
    }

    private static OfferResponse TaskOf(int cpu) => new([Given.PodDocument("task", Given.Requesting($"{cpu}"))]);
}
