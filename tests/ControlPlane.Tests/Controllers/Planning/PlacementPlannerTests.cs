using System.Text;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Controllers.Planning;
using ControlPlane.Tests.Controllers.Scheduling;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Controllers.Planning;

public sealed class PlacementPlannerTests
{
    [Fact]
    public void Pods_that_fit_are_placed_and_the_rest_get_a_reason()
    {
        var plan = Plan([Given.Node("n1", cpu: 4), Given.Node("n2", cpu: 4),
            Given.Pod("old", Given.Requesting("2", "'nodeName':'n1'"))],
            Given.Pod("a", Given.Requesting("3"), age: 1), Given.Pod(
                "b", Given.Requesting("2"), age: 2), Given.Pod("c", Given.Requesting("3"), age: 3));
        Assert.Equal(["a on n2", "b on n1", "c waits"], plan.Select(Text));
        Assert.StartsWith("0/2 nodes are available: 2 Insufficient cpu.", plan[2].Reason, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(StartOrder.Gate, "a on n")]
    [InlineData("example.com/other", "a waits")]
    public void A_pod_is_placed_despite_its_start_order(string gate, string expected) => Assert.Equal(expected, Text(
        Plan([Given.Node("n", cpu: 4)],
            Given.Pod("a", Given.Requesting("1", $"'schedulingGates':[{{'name':'{gate}'}}]")))[0]));

    [Fact]
    public void A_high_priority_pod_lists_its_preemption_victims()
    {
        var plan = Plan([Given.Node("n", cpu: 4), Given.Pod("old", Given.Requesting("3", "'nodeName':'n'"))],
            Given.Pod("high", Given.Requesting("4", "'priority':1")), Given.Pod(
                "low", Given.Requesting("4", "'priority':-1")));
        Assert.Equal(["high on n", "low waits"], plan.Select(Text));
        Assert.Equal("old", Assert.Single(plan[0].Victims).Name);
        Assert.Empty(plan[1].Victims);
    }

    // One scheduler pass is limited to twenty searches, but a plan must cover every pod.
    [Fact]
    public void A_plan_tries_every_pod()
    {
        List<ResourceObject> cluster = [];
        for (var node = 0; node < 50; node++)
        {
            cluster.Add(Given.Node($"n{node}", cpu: 4));
            cluster.Add(Given.Pod($"old{node}", Given.Requesting("3", $"'nodeName':'n{node}'")));
        }

        var plan = Plan(cluster,
            [.. Enumerable.Range(0, 51).Select(pod => Given.Pod($"p{pod}", Given.Requesting("4", "'priority':1")))]);
        Assert.Equal(50, plan.Count(pod => pod.Victims.Length == 1));
        Assert.Single(plan, pod => pod.NodeName is null);
    }

    [Fact]
    public async Task A_drain_moves_managed_pods_and_reports_those_that_do_not_fit()
    {
        var api = new TestApi();
        const string Owner = "'ownerReferences':[{'apiVersion':'apps/v1','kind':'ReplicaSet','name':'r','uid':'u',"
            + "'controller':true}]";
        foreach (var node in (string[])["n1", "n2"])
        {
            api.Create(Node.Resource, Given.Parse("{'metadata':{'name':'" + node + "'},'status':{'allocatable':"
                + "{'cpu':'4','memory':'8Gi','pods':'10'},'conditions':[{'type':'Ready','status':'True'}]}}"));
        }

        var pods = new[] { ("small", "1", Owner), ("large", "5", Owner), ("alone", "1", "'labels':{}") };
        foreach (var (name, cpu, meta) in pods)
        {
            api.Create(Pod.Resource, Given.Parse("{'metadata':{'name':'" + name + "'," + meta + "},"
                + "'spec':{'nodeName':'n1','containers':[{'name':'c','image':'i','resources':{'requests':{'cpu':'" + cpu + "'}}}]}}"));
        }

        var plan = await DrainPlanner.PlanAsync(api, "n1", default, CancellationToken.None);
        Assert.Equal(["large waits", "small on n2"], plan.Select(Text).Order());
        Assert.StartsWith("0/2 nodes are available: 1 Insufficient cpu, 1 node(s) were unschedulable.",
            plan.Single(pod => pod.NodeName is null).Reason);
    }

    [Fact]
    public void Pods_that_the_scheduler_ignores_get_a_reason()
    {
        var plan = Plan([Given.Node("n")],
            Given.Pod("gated", "{'schedulingGates':[{'name':'g'}]}"), Given.Pod("other", "{'schedulerName':'mine'}"),
            Given.Pod("fixed", "{'nodeName':'n'}"));
        Assert.Equal(["gated waits", "other waits", "fixed on n"], plan.Select(Text));
        Assert.Contains("\"mine\"", plan[1].Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void An_object_has_as_many_pods_as_it_runs_at_once()
    {
        Assert.Equal(["x-0", "x-1", "x-2"], NamesOf(Deployment.Resource, $"{{'replicas':3,{Template}}}"));
        Assert.Equal(["x-0", "x-1"], NamesOf(Job.Resource, $"{{'parallelism':5,'completions':2,{Template}}}"));
        Assert.Equal(["x-n2"], NamesOf(DaemonSet.Resource, $"{{{Template.Replace("'containers'", "'nodeSelector':{'disk':'ssd'},'containers'")}}}"));
        Assert.Empty(NamesOf(Service.Resource, "{'ports':[]}"));
        Assert.Throws<ArgumentException>(() => NamesOf(Deployment.Resource, $"{{'replicas':2000000000,{Template}}}"));
    }

    [Theory]
    [InlineData(5, "placed 2, waits w1 w2, surplus , missing x-4")]
    [InlineData(3, "placed 2, waits w1, surplus w2, missing ")]
    [InlineData(1, "placed 1, waits , surplus w1 w2, missing ")]
    public void Pending_pods_are_not_counted_as_placed(int replicas, string expected)
    {
        var web = Workload(Deployment.Resource, $"{{'replicas':{replicas},{Template}}}");
        var present = ExistingPods.Of(web,
            [Given.Pod("r1", "{'nodeName':'n1'}"), Given.Pod("w1"), Given.Pod("w2"), Given.Pod("r2", "{'nodeName':'n2'}")],
            WorkloadPods.Of(web, []));
        Assert.Equal(expected, $"placed {present.PlacedCount}, waits {Names(present.Waiting)}, surplus {Names(present.Surplus)}, "
            + $"missing {string.Join(' ', present.Missing.Select(pod => pod["metadata"]!["name"]))}");

        static string Names(IEnumerable<ResourceObject> pods) => string.Join(' ', pods.Select(pod => pod.Name));
    }

    [Fact]
    public void A_daemon_set_lacks_the_pods_of_nodes_without_one()
    {
        var daemon = Workload(DaemonSet.Resource, $"{{{Template}}}");
        var present = ExistingPods.Of(daemon, [Given.Pod("x-abc", "{'nodeName':'n2'}")],
            WorkloadPods.Of(daemon, [Given.Node("n1"), Given.Node("n2"), Given.Node("n3")]));
        Assert.Equal(["x-n1", "x-n3"], present.Missing.Select(pod => pod["metadata"]!["name"]!.ToString()));
        Assert.Equal(1, present.PlacedCount);
    }

    private const string Template = "'template':{'metadata':{'labels':{'a':'b'}},'spec':{'containers':[{'name':'c'}]}}";

    private static IReadOnlyList<PlannedPod> Plan(IEnumerable<ResourceObject> cluster, params ResourceObject[] wanted) =>
        PlacementPlanner.Plan([Given.Namespace("ns"), .. cluster], wanted, default);

    private static string Text(PlannedPod pod) => pod.NodeName is { } node ? $"{pod.Pod.Name} on {node}" : $"{pod.Pod.Name} waits";

    private static IEnumerable<string> NamesOf(ResourceDescriptor resource, string spec)
    {
        ResourceObject[] nodes = [Given.Node("n1"), Given.Node("n2", labels: "{'disk':'ssd'}")];
        return WorkloadPods.Of(Workload(resource, spec), nodes)
            .Select(pod => pod["metadata"]!["name"]!.ToString());
    }

    private static ResourceObject Workload(ResourceDescriptor resource, string spec)
    {
        var json = Given.Parse($"{{'metadata':{{'name':'x','namespace':'ns'}},'spec':{spec}}}").ToJsonString();
        return new(resource, "ns", "x", "u", 1, Encoding.UTF8.GetBytes(json));
    }
}
