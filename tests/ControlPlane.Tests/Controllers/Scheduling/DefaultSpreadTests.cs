using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.ReplicaSets;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>A node's zone is the first letter of its name.</summary>
public sealed class DefaultSpreadTests
{
    private const string Preferred = "preferredDuringSchedulingIgnoredDuringExecution";
    private const string WebTerm = "{'labelSelector':{'matchLabels':{'app':'web'}},'topologyKey':'host'}";

    private readonly ClusterState _state = new();
    private int _podCount;

    public DefaultSpreadTests()
    {
        Add(Given.Namespace("ns"));
    }

    [Theory]
    [InlineData("ReplicaSet", "a1 a2 a3")]
    [InlineData("StatefulSet", "a1 a2 a3")]
    [InlineData("ReplicationController", "a1 a2 a3")]
    [InlineData("Job", "a1 a1 a1")]
    [InlineData("Framework", "a1 a1 a1")]
    public void Only_the_replicas_of_services_are_spread(string kind, string expected)
    {
        AddNodes("a1", "a2", "a3");
        AddReplicas(3, kind);
        Assert.Equal(expected, Place());
    }

    [Fact]
    public void Replicas_are_spread_over_nodes_and_then_over_zones()
    {
        AddNodes("a1", "a2", "a3", "b1", "c1");
        AddReplicas(3);
        Assert.Equal("a1 b1 c1", Place());
        AddReplicas(2);
        Assert.Equal("a2 a3", Place());
        AddReplicas(2);
        Assert.Equal("b1 c1", Place());
    }

    [Fact]
    public void Replicas_share_a_node_rather_than_stay_pending()
    {
        AddNodes("a1", "b1");
        Add(Given.Pod("large", Given.Requesting("4", "'nodeName':'b1'")));
        AddReplicas(3);
        Assert.Equal("a1 a1 a1", Place());
    }

    [Fact]
    public void Different_workloads_are_packed_together()
    {
        AddNodes("a1", "a2", "a3");
        AddReplicas(2, owner: "one");
        AddReplicas(2, owner: "two");
        Assert.Equal("a1 a1 a2 a2", Place());
    }

    [Fact]
    public void The_replacement_of_a_terminating_or_unreachable_replica_returns_to_its_place()
    {
        AddNodes("a1", "a2", "b1", "b2", "c1", "c2");
        var replicas = ((string[])["a1", "b1", "c1"]).Select(node => Replica(more: $"'nodeName':'{node}'")).ToList();
        replicas.ForEach(Add);
        Assert.Equal("", Place());

        var document = replicas[2].ToDocument();
        document.Metadata()["deletionTimestamp"] = "2026-01-01T00:00:00Z";
        _state.Apply(Given.Changed(replicas[2], With(replicas[2], document)));
        AddReplicas(1);
        Assert.Equal("c1", Place());

        const string Lost = "{'taints':[{'key':'node.kubernetes.io/unreachable','effect':'NoSchedule'}]}";
        _state.Apply(Given.Changed(NodeOf("b1"), NodeOf("b1", Lost)));
        AddReplicas(1);
        Assert.Equal("b2", Place());
    }

    [Theory]
    [InlineData("'affinity':{'podAffinity':{'" + Preferred + "':[{'weight':1,'podAffinityTerm':" + WebTerm + "}]}}",
        "a1 a1 a1")]
    [InlineData("'affinity':{'nodeAffinity':{'" + Preferred + "':[{'weight':1,'preference':{'matchExpressions':"
        + "[{'key':'host','operator':'In','values':['a2','a3']}]}}]}}", "a2 a2 a3")]
    [InlineData("'topologySpreadConstraints':[{'maxSkew':1,'topologyKey':'topology.kubernetes.io/zone',"
        + "'whenUnsatisfiable':'ScheduleAnyway','labelSelector':{}}]", "a1 a1 a1")]
    public void The_pods_own_rules_come_first(string rules, string expected)
    {
        AddNodes("a1", "a2", "a3");
        AddReplicas(3, more: rules);
        Assert.Equal(expected, Place());
    }

    [Fact]
    public void The_affinity_of_another_pod_does_not_gather_the_replicas()
    {
        AddNodes("a1", "a2", "a3");
        var affinity = $"'affinity':{{'podAffinity':{{'{Preferred}':[{{'weight':100,'podAffinityTerm':{WebTerm}}}]}}}}";
        Add(Given.Pod("cache", Given.Requesting("100m", $"'nodeName':'a3',{affinity}")));
        AddReplicas(2);
        Assert.Equal("a1 a3", Place());
    }

    [Fact]
    public void Pods_with_devices_are_not_spread()
    {
        const string Spec = "{'containers':[{'name':'c','resources':{'limits':{'nvidia.com/gpu':'1'}}}]}";
        Assert.True(Spreading.AppliesTo(Replica().As<Pod>()));
        Assert.False(Spreading.AppliesTo(Replica().As<Pod>() with { Spec = Given.Spec(Spec) }));
    }

    [Fact]
    public void Under_churn_a_replica_always_goes_to_a_node_with_the_fewest()
    {
        var random = new Random(1);
        var nodes = Enumerable.Range(10, 40).Select(number => $"{(char)('a' + (number % 3))}{number}").ToArray();
        AddNodes(nodes);
        var running = new List<(ResourceObject Pod, string Node)>();
        for (var step = 0; step < 600; step++)
        {
            if (running.Count > 0 && random.Next(3) == 0)
            {
                var index = random.Next(running.Count);
                _state.Apply(Given.Deleted(running[index].Pod));
                running.RemoveAt(index);
                continue;
            }

            var pod = Replica();
            Add(pod);
            var chosen = Place();
            Assert.Equal(nodes.Min(CountOn), CountOn(chosen));
            running.Add((pod, chosen));
        }

        int CountOn(string node) => running.Count(one => one.Node == node);
    }

    [Theory]
    [InlineData("a1 a1 b1 b1 c1 c1", 3, "a1 b1 c1")]
    [InlineData("a1 a1 a1 a1 b1 b1", 2, "a1 b1")]
    [InlineData("a1 a2 a3 b1 b2", 2, "a1 b1")]
    [InlineData("c1 c1 a1 a2 b1", 3, "a1 b1 c1")]
    public void Scaling_down_keeps_the_spread(string nodes, int keptCount, string expected)
    {
        var pods = nodes.Split(' ').Select(node => Replica(more: $"'nodeName':'{node}'").As<Pod>()).ToList();
        var world = World.Of([.. nodes.Split(' ').Distinct().Select(name => NodeOf(name).As<Node>())]);
        var kept = pods.Order(new PodRank(pods, world)).TakeLast(keptCount);
        Assert.Equal(expected, string.Join(' ', kept.Select(pod => pod.Spec.NodeName).Order()));
    }

    private static ResourceObject NodeOf(string name, string spec = "{}") =>
        Given.Node(name, spec: spec, labels: $"{{'{Spreading.ZoneLabel}':'{name[..1]}','host':'{name}'}}");

    private static ResourceObject With(ResourceObject item, JsonObject document) => new(
        item.Resource, item.Namespace, item.Name, item.Uid, item.ResourceVersion + 1,
        Encoding.UTF8.GetBytes(document.ToJsonString()));

    private ResourceObject Replica(string kind = "ReplicaSet", string owner = "web", string more = "")
    {
        var age = _podCount++;
        var pod = Given.Pod($"pod-{age}", Given.Requesting("100m", more), age: age, labels: "{'app':'web'}");
        var document = pod.ToDocument();
        document.Metadata()["ownerReferences"] = new JsonArray(
            Given.Parse($"{{'apiVersion':'v1','kind':'{kind}','name':'{owner}','uid':'{owner}','controller':true}}"));
        return With(pod, document);
    }

    private void AddReplicas(int count, string kind = "ReplicaSet", string owner = "web", string more = "")
    {
        for (var index = 0; index < count; index++) Add(Replica(kind, owner, more));
    }

    private void AddNodes(params string[] names)
    {
        foreach (var name in names) Add(NodeOf(name));
    }

    private void Add(ResourceObject item) => _state.Apply(Given.Added(item));

    /// <summary>Returns the nodes that the pending pods get.</summary>
    private string Place()
    {
        var nodes = new List<string>();
        _state.Refresh();
        while (_state.Place(100) is { } placed) nodes.AddRange(placed.Select(pod => pod.NodeName!));
        return string.Join(' ', nodes.Order(StringComparer.Ordinal));
    }
}
