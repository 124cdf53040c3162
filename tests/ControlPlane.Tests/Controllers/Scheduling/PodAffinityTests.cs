using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.State;
using ControlPlane.Scheduling.Status;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>
/// Tests inter-pod affinity, topology spread and preferences on six nodes in three zones: a1 a2 b1 b2 c1 c2.
/// </summary>
public sealed class PodAffinityTests
{
    private const string Required = "requiredDuringSchedulingIgnoredDuringExecution";
    private const string Preferred = "preferredDuringSchedulingIgnoredDuringExecution";

    private readonly ClusterState _state = new();
    private int _age;

    public PodAffinityTests()
    {
        Add(Given.Namespace("ns"));
        foreach (var node in (string[])["a1", "a2", "b1", "b2", "c1", "c2"])
        {
            Add(Given.Node(node, labels: $"{{'zone':'{node[..1]}','host':'{node}'}}"));
        }
    }

    [Fact]
    public void Replicas_with_anti_affinity_get_separate_nodes_even_in_one_round()
    {
        for (var pod = 0; pod < 8; pod++) Wait($"web-{pod}", "web", Anti("web", "host"));
        Assert.Equal("a1 a2 b1 b2 c1 c2", Place());
        Assert.Equal("0/6 nodes are available: 6 node(s) didn't match pod anti-affinity rules.", Why("web-7"));
        Forget("web-3");
        Assert.Equal("b2", Place());
    }

    [Fact]
    public void A_pod_without_rules_respects_the_anti_affinity_of_others()
    {
        Wait("db", "db", Anti("web", "zone"));
        Assert.Equal("a1", Place());
        for (var pod = 0; pod < 3; pod++) Wait($"web-{pod}", "web", "", cpu: "4");
        Assert.Equal("b1 b2 c1", Place());
        Wait("last", "web", "'nodeSelector':{'zone':'a'}");
        Assert.Equal("", Place());
        Assert.Equal("0/6 nodes are available: 2 node(s) didn't satisfy existing pods anti-affinity rules, "
            + "4 node(s) didn't match Pod's node affinity/selector.", Why("last"));
    }

    [Fact]
    public void Pods_with_mutual_affinity_follow_the_first_into_one_zone()
    {
        Wait("lost", "lost", Near("cache", "zone"));
        for (var pod = 0; pod < 3; pod++) Wait($"cache-{pod}", "cache", Near("cache", "zone"), cpu: "4");
        // The third pod's zone is full, and the pod that needs a cache does not fit there either.
        Assert.Equal("a1 a2", Place());
        Assert.Equal("0/6 nodes are available: 2 Insufficient cpu, 4 node(s) didn't match pod affinity rules.",
            Why("lost"));
        Forget("cache-0");
        Assert.Equal("a1", Place());
    }

    [Fact]
    public void Other_namespaces_are_selected_only_by_name_or_label()
    {
        Add(Given.Namespace("shop"));
        Add(Given.Pod("web", Given.Requesting("500m", "'nodeName':'b2'"), labels: "{'app':'web'}", @namespace: "shop"));
        Wait("own", "x", Near("web", "host"), cpu: "500m");
        Wait("named", "x", Near("web", "host", ",'namespaces':['shop']"));
        Wait("all", "x", Near("web", "host", ",'namespaceSelector':{}"));
        Wait("labelled", "x", Near("web", "host",
            ",'namespaceSelector':{'matchLabels':{'controlplane.dev/queue':'default'}}"));
        Assert.Equal("b2 b2", Place());
        _state.Apply(Given.Changed(Given.Namespace("shop"), Given.Namespace("shop", "default")));
        Assert.Equal("b2", Place());
        Assert.Equal("0/6 nodes are available: 6 node(s) didn't match pod affinity rules.", Why("own"));
    }

    [Fact]
    public void A_hard_spread_fills_zones_evenly_and_waits_when_it_cannot()
    {
        for (var pod = 0; pod < 8; pod++) Wait($"web-{pod}", "web", Spread("zone", "DoNotSchedule"), cpu: "2");
        Assert.Equal("a1 a1 a2 b1 b1 b2 c1 c1", Place());
        // Zone b is full with three pods, so no other zone can have more than four.
        Add(Given.Pod("full", Given.Requesting("4", "'nodeName':'b2'")));
        for (var pod = 0; pod < 4; pod++) Wait($"more-{pod}", "web", Spread("zone", "DoNotSchedule"));
        Assert.Equal("a2 c2 c2", Place());
        Assert.Equal("0/6 nodes are available: 2 node(s) didn't match pod topology spread constraints, "
            + "4 Insufficient cpu.", Why("more-3"));
    }

    [Fact]
    public void A_spread_over_more_zones_than_there_are_takes_one_pod_each()
    {
        for (var pod = 0; pod < 5; pod++)
        {
            Wait($"web-{pod}", "web", Spread("zone", "DoNotSchedule", ",'minDomains':4"));
        }

        Assert.Equal("a1 b1 c1", Place());
    }

    [Fact]
    public void Each_revision_is_spread_separately_and_terminating_pods_do_not_count()
    {
        const string ByRevision = ",'matchLabelKeys':['rev']";
        foreach (var pod in (string[])["x", "y"])
        {
            Add(Given.Pod($"old-{pod}", Given.Requesting("1", "'nodeName':'a1'"), labels: "{'app':'web','rev':'1'}"));
        }

        Wait("new-0", "web", Spread("zone", "DoNotSchedule", ByRevision), labels: "'rev':'2'");
        Assert.Equal("a1", Place());
        // For revision 1, zone a has two pods and the others have none, so this pod must go elsewhere.
        Wait("old-z", "web", Spread("zone", "DoNotSchedule", ByRevision), labels: "'rev':'1'");
        Assert.Equal("b1", Place());
    }

    [Fact]
    public void Nodes_that_the_pod_may_not_use_count_for_a_spread_only_when_asked()
    {
        const string OnlyTwoZones = ",'nodeSelector':{'host':'a1'}";
        Wait("one", "web", Spread("zone", "DoNotSchedule") + OnlyTwoZones);
        Wait("two", "web", Spread("zone", "DoNotSchedule") + OnlyTwoZones);
        Assert.Equal("a1 a1", Place());
        Wait("three", "web", Spread("zone", "DoNotSchedule", ",'nodeAffinityPolicy':'Ignore'") + OnlyTwoZones);
        Assert.Equal("", Place());
    }

    [Fact]
    public void Preferences_rank_feasible_nodes_and_never_block_a_pod()
    {
        const string RatherInC = "'affinity':{'nodeAffinity':{'" + Preferred + "':[{'weight':10,'preference':"
            + "{'matchExpressions':[{'key':'zone','operator':'In','values':['c']}]}}]}}";
        for (var pod = 0; pod < 3; pod++) Wait($"c-{pod}", "x", RatherInC, cpu: "3");
        Assert.Equal("a1 c1 c2", Place());

        Wait("near", "x", PreferredAffinity("podAffinity", "y"));
        Add(Given.Pod("y", Given.Requesting("1", "'nodeName':'b2'"), labels: "{'app':'y'}"));
        Assert.Equal("b2", Place());
        // Preferred affinity is symmetric, so the existing pod attracts this one.
        Wait("y2", "y", "");
        Assert.Equal("b2", Place());
        Wait("far", "x", PreferredAffinity("podAntiAffinity", "y"));
        Assert.Equal("a1", Place());
    }

    [Fact]
    public void A_soft_spread_prefers_the_zone_with_fewest_and_takes_any()
    {
        for (var pod = 0; pod < 6; pod++) Wait($"web-{pod}", "web", Spread("zone", "ScheduleAnyway"));
        Assert.Equal("a1 a1 b1 b1 c1 c1", Place());
        Wait("a", "web", Spread("zone", "ScheduleAnyway") + ",'nodeSelector':{'zone':'a'}");
        Assert.Equal("a1", Place());
    }

    [Fact]
    public void Labels_that_change_on_a_running_pod_and_nodes_that_come_back_are_followed()
    {
        var running = Given.Pod("r", Given.Requesting("1", "'nodeName':'a1'"), labels: "{'app':'other'}");
        Add(running);
        Wait("near", "x", Near("web", "host"));
        Assert.Equal("", Place());
        var renamed = Given.Pod("r", Given.Requesting("1", "'nodeName':'a1'"), labels: "{'app':'web'}", revision: 2);
        _state.Apply(Given.Changed(running, renamed));
        var node = Given.Node("a1", labels: "{'zone':'a','host':'a1'}");
        _state.Apply(Given.Deleted(node));
        Assert.Equal("", Place());
        Add(node);
        Assert.Equal("a1", Place());
    }

    private static string Anti(string app, string topology) => Affinity("podAntiAffinity", app, topology, "");

    private static string Near(string app, string topology, string more = "") =>
        Affinity("podAffinity", app, topology, more);

    private static string Affinity(string kind, string app, string topology, string more) =>
        $"'affinity':{{'{kind}':{{'{Required}':[{Term(app, topology, more)}]}}}}";

    private static string PreferredAffinity(string kind, string app) =>
        $"'affinity':{{'{kind}':{{'{Preferred}':[{{'weight':1,'podAffinityTerm':{Term(app, "zone", "")}}}]}}}}";

    private static string Term(string app, string topology, string more) =>
        $"{{'labelSelector':{{'matchLabels':{{'app':'{app}'}}}},'topologyKey':'{topology}'{more}}}";

    private static string Spread(string topology, string whenUnsatisfiable, string more = "") =>
        $"'topologySpreadConstraints':[{{'maxSkew':1,'topologyKey':'{topology}','whenUnsatisfiable':"
        + $"'{whenUnsatisfiable}','labelSelector':{{'matchLabels':{{'app':'web'}}}}{more}}}]";

    private void Wait(string name, string app, string more, string cpu = "1", string labels = "") => Add(Given.Pod(
        name, Given.Requesting(
            cpu, more), age: _age++, labels: $"{{'app':'{app}'{(labels.Length > 0 ? "," : "")}{labels}}}"));

    private void Forget(string name) =>
        _state.Apply(Given.Deleted(Given.Pod(name)));

    private void Add(ResourceObject item) => _state.Apply(Given.Added(item));

    /// <summary>Places pods round by round, like the scheduling loop.</summary>
    /// <returns>The nodes that received pods.</returns>
    private string Place(int placementsMax = 100)
    {
        var nodes = new List<string>();
        _state.Refresh();
        while (_state.Place(placementsMax) is { } placed) nodes.AddRange(placed.Select(pod => pod.NodeName!));
        return string.Join(' ', nodes.Order(StringComparer.Ordinal));
    }

    private string Why(string pod) => PendingReason.Of(
        _state, _state.Waiting.Single(
            waiting => waiting.Pod.Name == pod), new Dictionary<PodClass, FitDiagnosis>()).Text;
}
