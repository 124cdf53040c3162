using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Scheduling.State;
using ControlPlane.Scheduling.Status;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>What the pods of the namespace <c>ns</c> can and cannot do to other teams.</summary>
public sealed class SharedSchedulerTests
{
    private readonly ClusterState _state = new();

    public SharedSchedulerTests()
    {
        Add(Given.Namespace("ns"));
        Add(Given.Node("n", labels: "{'zone':'a'}"));
    }

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public void Deleted_pods_leave_a_bounded_number_of_columns_and_topologies()
    {
        for (var number = 0; number < 3000; number++)
        {
            var pod = Add(Given.Pod($"p{number}", Requesting([$"a.test/x{number}"], Repelling($"k{number}"))));
            Assert.Empty(Place());
            _state.Apply(Given.Deleted(pod));
        }

        Assert.InRange(_state.Nodes.ResourceCount, 3, 33);
        Assert.InRange(_state.Nodes.TopologyCount, 0, 1000);
    }

    [Fact]
    public void A_resource_without_a_column_is_scheduled_and_counted_once_a_node_has_it()
    {
        var filler = Add(Given.Pod("filler", Requesting(Enumerable.Range(0, 100).Select(n => $"a.test/x{n}"))));
        _state.Apply(Given.Deleted(filler));
        Add(Given.Pod("bound", Requesting(["b.test/dongle"], "'nodeName':'n'")));
        Add(Given.Pod("first", Requesting(["b.test/dongle"])));
        Add(Given.Pod("second", Requesting(["b.test/dongle"])));
        Add(Framework.Resource, Given.Parse(
            "{'metadata':{'name':'f','namespace':'ns'},'spec':{'tasks':0,'resources':{'b.test/dongle':'1'}}}"));
        Assert.Empty(Place());
        Assert.False(_state.Frameworks.All.Single().Size.FitsEmptyNode(_state.Nodes));
        Assert.Equal("0/1 nodes are available: Insufficient b.test/dongle on every node.",
            PendingReason.Of(_state, _state.Waiting.First(), []).Text);

        var node = Given.NodeDocument("n");
        node["status"]!["allocatable"]!["b.test/dongle"] = "2";
        Add(Node.Resource, node);
        Assert.Equal(["first"], Place());
        Assert.True(_state.Frameworks.All.Single().Size.FitsEmptyNode(_state.Nodes));
    }

    [Fact]
    public void An_outsiders_anti_affinity_does_not_block_a_guarantee()
    {
        Add(Given.Queue("gold", "{'guarantee':{'cpu':'2'}}"));
        Add(Given.Queue("child", "{'parent':'gold'}"));
        Add(Given.Namespace("gold", "child"));
        Add(Given.Namespace("ally", "gold"));
        Add(Given.Namespace("plain"));
        Add(Given.Pod("outsider", Given.Requesting("0", $"'nodeName':'n',{Repelling("zone")}")));
        Add(Given.Pod("guaranteed", Given.Requesting("1"), @namespace: "gold"));
        Add(Given.Pod("other", Given.Requesting("1"), @namespace: "plain"));
        Assert.Equal(["guaranteed"], Place());

        Add(Given.Pod("insider", Given.Requesting("0", $"'nodeName':'n',{Repelling("zone")}"), @namespace: "ally"));
        Add(Given.Pod("later", Given.Requesting("1"), @namespace: "gold"));
        Assert.Empty(Place());
        Add(Given.Namespace("ally"));
        Assert.Equal(["later"], Place());
    }

    private static string Requesting(IEnumerable<string> resources, string more = "'priority':0") =>
        "{'containers':[{'name':'c','resources':{'requests':{"
        + string.Join(',', resources.Select(name => $"'{name}':'1'")) + "}}}]," + more + "}";

    private static string Repelling(string key) =>
        "'affinity':{'podAntiAffinity':{'requiredDuringSchedulingIgnoredDuringExecution':"
        + "[{'labelSelector':{},'namespaceSelector':{},'topologyKey':'" + key + "'}]}}";

    private void Add(ResourceDescriptor resource, JsonObject document)
    {
        var name = (string)document["metadata"]!["name"]!;
        document["metadata"]!["uid"] = $"uid-of-{name}";
        Add(new(resource, (string?)document["metadata"]!["namespace"], name, $"uid-of-{name}", 1,
            Encoding.UTF8.GetBytes(document.ToJsonString())));
    }

    private ResourceObject Add(ResourceObject item)
    {
        _state.Apply(Given.Added(item));
        return item;
    }

    private List<string> Place()
    {
        _state.Refresh();
        return (_state.Place(1000) ?? []).ConvertAll(pod => pod.Pod.Name);
    }
}
