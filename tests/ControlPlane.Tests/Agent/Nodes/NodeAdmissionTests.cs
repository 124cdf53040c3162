using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Tests.Controllers.Scheduling;
using static ControlPlane.Tests.Agent.TestAgent;

namespace ControlPlane.Tests.Agent.Nodes;

/// <summary>The agent fails a pod that does not fit its node.</summary>
public sealed class NodeAdmissionTests
{
    private static readonly Node Known = Given.Parse(
        "{'metadata':{'name':'n1','labels':{'disk':'ssd','cores':'8'}},"
            + "'spec':{'taints':[{'key':'soft','effect':'NoSchedule'}]},"
            + "'status':{'allocatable':{'cpu':'2','memory':'1Gi','pods':'2','nvidia.com/gpu':'1'}}}")
        .Deserialize(Node.TypeInfo)!;

    private static readonly Pod Running = PodOf("'resources':{'requests':{'cpu':'500m','nvidia.com/gpu':'1'}},"
        + "'ports':[{'hostPort':80,'hostIP':'10.0.0.1'}]", "");

    [Theory]
    [InlineData("'resources':{'requests':{'cpu':'1500m','example.com/licence':'3'}}", null)]
    [InlineData("'resources':{'requests':{'cpu':'1501m'}}", "OutOfcpu")]
    [InlineData("'resources':{'limits':{'memory':'7Ei'}}", "OutOfmemory")]
    [InlineData("'resources':{'limits':{'nvidia.com/gpu':'1'}}", "OutOfnvidia.com/gpu")]
    [InlineData("'ports':[{'hostPort':80}]", "NodePorts")]
    [InlineData("'ports':[{'hostPort':80,'hostIP':'10.0.0.2'},{'hostPort':80,'protocol':'UDP'}]", null)]
    public void Resources_and_host_ports_count_beside_the_other_pods(string container, string? reason) =>
        Assert.Equal(reason, NodeFit.Check(PodOf(container, ""), Known, [Running])?.Reason);

    [Theory]
    [InlineData("{'matchExpressions':[{'key':'disk','operator':'In','values':['hdd']}]},"
        + "{'matchExpressions':[{'key':'cores','operator':'Gt','values':['4']}]}", null)]
    [InlineData("{'matchExpressions':[{'key':'gpu','operator':'NotIn','values':['a']}]}", null)]
    [InlineData("{'matchExpressions':[{'key':'disk','operator':'Lt','values':['4']}]}", "NodeAffinity")]
    [InlineData("{'matchFields':[{'key':'metadata.name','operator':'In','values':['n2']}]}", "NodeAffinity")]
    [InlineData("{}", "NodeAffinity")]
    public void Required_node_affinity_must_match(string terms, string? reason) => Assert.Equal(reason, NodeFit.Check(
        PodOf("", ",'affinity':{'nodeAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':"
            + $"{{'nodeSelectorTerms':[{terms}]}}}}}}"), Known, [])?.Reason);

    [Fact]
    public void The_pod_count_and_NoExecute_taints_are_checked()
    {
        Assert.Equal("Pod was rejected: Node didn't have enough resource: pods, requested: 1, used: 2, capacity: 2",
            NodeFit.Check(PodOf("", ""), Known, [Running, Running])?.Message);
        var tainted = Known with { Spec = new() { Taints = [new("hard", Effect: "NoExecute")] } };
        Assert.Equal("TaintToleration", NodeFit.Check(PodOf("", ""), tainted, [])?.Reason);
        Assert.Null(NodeFit.Check(PodOf("", ",'tolerations':[{'operator':'Exists'}]"), tainted, []));
    }

    [Fact]
    public async Task A_new_pod_is_checked_against_the_current_node_and_a_running_one_never_again()
    {
        var first = new TestAgent(change: options => options with { Capacity = NodeCapacity.Parse("cpu=2") });
        await first.Host.StartAsync(default);
        await first.Host.WhenRegistered;
        var api = first.Api;
        void Label(string? disk) => api.Patch(new(Node.Resource, null, "n1"),
            new() { ["metadata"] = new JsonObject { ["labels"] = new JsonObject { ["disk"] = disk } } });
        static JsonObject Asking(string cpu, bool wantsDisk = false) => Sh("exec sleep 1000",
            container: main => main["resources"] = new JsonObject { ["requests"] = new JsonObject { ["cpu"] = cpu } },
            spec: spec => spec["nodeSelector"] = wantsDisk ? new JsonObject { ["disk"] = "ssd" } : []);
        Label("ssd");
        api.AddPod("kept", Asking("1500m", wantsDisk: true));
        await first.UntilAsync("kept", "Running");
        await first.Host.DisposeAsync();

        Label(null);
        await using var second = new TestAgent(
            api, first.Data, options => options with { Capacity = NodeCapacity.Parse("cpu=1") });
        await second.Host.StartAsync(default);
        api.AddPod("late", Asking("100m"));
        var status = await second.UntilAsync("late", "Failed");
        Assert.Equal(
            ("OutOfcpu", "Pod was rejected: Node didn't have enough resource: cpu, requested: 100, used: 1500, "
                + "capacity: 1000"), ((string?)status["reason"], (string?)status["message"]));
        Assert.Null(status["containerStatuses"]);
        await UntilAsync(() => api.All<Event>().Any(reported => reported.Reason == "OutOfcpu"), api.Dump);
        Assert.Equal("Running", api.Find<Pod>("default", "kept")!.Status.Phase);

        api.DeletePod("kept", 0);
        api.DeletePod("late", 30);
        api.AddPod("next", Asking("1"));
        await second.UntilAsync("next", "Running");
        await UntilAsync(() => second.Pod("late") is null, api.Dump);
    }

    private static Pod PodOf(string container, string spec) =>
        Given.Parse($"{{'spec':{{'containers':[{{ {container} }}]{spec} }} }}").Deserialize(Pod.TypeInfo)!;
}
