using System.Collections.Immutable;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Objects;
using ControlPlane.Dashboard.Usage;
using ControlPlane.Health.Objects;
using ControlPlane.Tests.Controllers.Scheduling;

namespace ControlPlane.Tests.Dashboard;

/// <summary>The pure functions behind the lists, the objects' pages and the packing page.</summary>
public sealed class ObjectPagesTests
{
    private readonly List<ResourceObject> _objects = [];

    [Theory]
    [InlineData("2", "10", "100")]
    [InlineData("0.25", "0.5", "3")]
    [InlineData("9%", "24.2%", "100%")]
    [InlineData("45s", "5m30s", "2d")]
    [InlineData("512Mi", "2Gi", "1Ti")]
    [InlineData("10.0.0.9", "10.0.0.10", "10.0.1.1")]
    [InlineData("0", "3 (5m ago)", "12 (1s ago)")]
    public void Cells_sort_by_their_value(string low, string middle, string high) => Assert.Equal(
        [low, middle, high], new[] { high, low, middle }.OrderBy(KindListing.SortKeyOf, StringComparer.Ordinal));

    [Fact]
    public void A_list_is_searched_and_sorted_by_the_cells_of_its_kind()
    {
        foreach (var (name, weight) in new[] { ("a", 10), ("b", 2), ("c", 30) })
        {
            Add("queues", name, $"'spec':{{'weight':{weight},'parent':'{(name == "c" ? "" : "root")}'}}");
        }

        Assert.Equal("c a b", Arrange("-Weight", null));
        Assert.Equal("b a", Arrange("Weight", cells => cells.Contains("root")));
        Assert.Equal("c", Arrange("no such column", cells => cells.Contains("standard")));

        string Arrange(string sort, Func<string?[], bool>? matches) => string.Join(' ',
            new KindListing(Queue.Resource).Arrange(_objects, sort, matches, default).Select(item => item.Name));
    }

    [Fact]
    public void Relations_are_found_from_both_ends_and_a_missing_object_is_marked()
    {
        var settings = Add("configmaps", "settings", "'data':{}");
        Add("services", "front", "'spec':{'selector':{'app':'web'}}");
        Add("services", "other", "'spec':{'selector':{'app':'settings'}}");
        Add("horizontalpodautoscalers", "auto",
            "'spec':{'scaleTargetRef':{'apiVersion':'apps/v1','kind':'Deployment','name':'web'}}");
        var web = Add("deployments", "web", "'spec':{'template':{'metadata':{'labels':{'app':'web'}},'spec':{"
            + "'volumes':[{'name':'v','projected':{'sources':[{'configMap':{'name':'settings'}}]}}],"
            + "'containers':[{'name':'c','envFrom':[{'configMapRef':{'name':'gone'}}]}]}}}");

        Assert.Equal(["Uses settings", "Uses gone not found", "Selected by front", "Scaled by auto"], RelationsOf(web));
        Assert.Equal(["Used by web"], RelationsOf(settings));

        IEnumerable<string> RelationsOf(ResourceObject item) => ObjectRelations.Of(item, Snapshot(), Catalog())
            .Select(one => $"{one.Relation} {one.Key.Name} {one.Remark}".TrimEnd());
    }

    [Fact]
    public void Facts_and_relations_tolerate_an_empty_object_of_every_kind()
    {
        foreach (var kind in new ObjectCatalog(KindTable.Served).Listable)
        {
            var item = Add(kind.QualifiedName, "empty", "'spec':{}");
            Assert.DoesNotContain(ObjectFacts.Of(item, default), fact => fact.Label == "Name");
            Assert.Empty(ObjectFacts.TablesOf(item, [], Catalog()).SelectMany(table => table.Rows));
            Assert.DoesNotContain(ObjectRelations.Of(item, Snapshot(), Catalog()), one => one.Key == item.Key);
        }
    }

    [Fact]
    public void Capacity_is_stranded_on_a_node_that_cannot_fit_the_median_pod()
    {
        _objects.AddRange(
        [
            Given.Node("roomy"), Given.Node("no-memory"), Given.Node("no-slot", pods: 1),
            Given.Node("cordoned", spec: "{'unschedulable':true}"),
        ]);
        AddPod("a", "roomy", "'requests':{'cpu':'1','memory':'1Gi'}");
        AddPod("b", "no-slot", "'requests':{'cpu':'1','memory':'1Gi'}");
        AddPod("c", "no-memory", "'requests':{'cpu':'500m','memory':'7800Mi'}");

        var nodes = new ClusterPacking(Snapshot()).Nodes;
        Assert.Equal([3000, 6500, 4000], Enum.GetValues<SpareCapacity>()
            .Select(state => ClusterPacking.Unrequested(nodes, state).CpuMilli));
    }

    [Fact]
    public void A_queue_counts_the_pods_of_its_children_and_a_limit_needs_one_on_every_container()
    {
        _objects.AddRange(
        [
            Given.Queue("all", "{'guarantee':{'cpu':'4'}}"), Given.Queue("team", "{'parent':'all'}"),
            Given.Queue("unrelated", "{}"), Given.Namespace("ns", "team"),
        ]);
        var limited = AddPod("limited", "n", "'requests':{'cpu':'1'},'limits':{'cpu':'2'}");
        AddPod("unlimited", "n", "'requests':{'cpu':'1'}");

        Assert.Equal([("requested", 2000), ("guarantee", 4000)], ReferencesOf(_objects[0]));
        Assert.Empty(ReferencesOf(_objects[2]));
        Assert.Equal([("requested", 2000)], ReferencesOf(_objects[3]));
        Assert.Equal([("requested", 1000), ("limit", 2000)], ReferencesOf(limited));

        IEnumerable<(string, double)> ReferencesOf(ResourceObject item) =>
            UsageScope.ReferencesOf(item, UsageScope.PodsOf(item.Key, Snapshot()), ComputeResource.Cpu);
    }

    [Fact]
    public void Usage_history_keeps_an_hour_and_marks_gaps()
    {
        var history = UsageHistory.Empty;
        var gap = TimeSpan.FromSeconds(20);
        var latest = new Dictionary<ResourceKey, ComputeAmounts> { [new(Node.Resource, null, "n")] = new(1, 1, 0) };
        foreach (var second in Enumerable.Range(0, 1000).Select(step => 5 * step).Append(5100))
        {
            history = history.Add(DateTimeOffset.UnixEpoch.AddSeconds(second), latest, gap);
        }

        Assert.Equal(701, history.Points.Length);
        Assert.Equal(history.Points[^1], Assert.Single(history.Points, point => point.FollowsGap));
    }

    [Fact]
    public void Recorded_samples_of_different_lengths_add_up_and_leave_gaps()
    {
        var points = RecordedUsage.Sum(
            [
                new() { Node = "a", Samples = [new(0, 60, 1, 1, 0), new(100, 20, 2, 2, 0), new(120, 5, 9, 9, 0)] },
                new() { Node = "b", Samples = [new(20, 10, 10, 10, 0), new(30, 10, 10, 10, 0)] },
            ],
            DateTimeOffset.FromUnixTimeSeconds(125));
        Assert.Equal(
            [(1, true), (11, false), (1, false), (2, true)], points.Select(one => (one.Used.CpuMilli, one.FollowsGap)));
    }

    private ResourceObject AddPod(string name, string node, string resources) => Add(
        "pods", name, $"'spec':{{'nodeName':'{node}','containers':[{{'name':'c','resources':{{{resources}}}}}]}}");

    private ResourceObject Add(string kind, string name, string fields)
    {
        Assert.True(KindTable.Served.TryFindByUserInput(kind, out var resource));
        var place = resource.IsNamespaced ? "ns" : null;
        var uid = $"{kind}-{name}";
        var json = $"{{'metadata':{{'name':'{name}','namespace':'{place}','uid':'{uid}'}},{fields}}}";
        _objects.Add(new(resource, place, name, uid, 1, System.Text.Encoding.UTF8.GetBytes(json.Replace('\'', '"'))));
        return _objects[^1];
    }

    private ObjectCatalog Catalog() => new(KindTable.Served)
    {
        Lists = _objects.Where(item => !ObjectCatalog.IsFromSnapshot(item.Resource)).GroupBy(item => item.Resource)
            .ToImmutableDictionary(kind => kind.Key, kind => (IReadOnlyList<ResourceObject>)[.. kind]),
    };

    private ClusterSnapshot Snapshot() =>
        new([.. Of<Node>(), .. Of<Pod>(), .. Of<Deployment>(), .. Of<Queue>(), .. Of<Namespace>()], default);

    private IEnumerable<ClusterItem> Of<T>() where T : class, IResource<T> =>
        _objects.Where(item => item.Resource == T.Resource).Select(item => new ClusterItem(item, item.As<T>()));
}
