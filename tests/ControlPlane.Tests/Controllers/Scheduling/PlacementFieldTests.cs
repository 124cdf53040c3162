using ControlPlane.Scheduling.State;
using ControlPlane.Tests.Agent.Runtimes;

namespace ControlPlane.Tests.Controllers.Scheduling;

/// <summary>Each placement field of a pod decides between two nodes: <c>a</c>, which has a pod of revision 1, and
/// <c>b</c>.</summary>
public sealed class PlacementFieldTests
{
    private const string Required = "requiredDuringSchedulingIgnoredDuringExecution";
    private const string Preferred = "preferredDuringSchedulingIgnoredDuringExecution";
    private const string Term = "topologyKey: host, labelSelector: {matchLabels: {app: web}}";
    private const string Spread = $"topologySpreadConstraints: [{{maxSkew: 1, whenUnsatisfiable: DoNotSchedule, {Term}";
    private const string OnB = "{matchExpressions: [{key: host, operator: In, values: [b]}]}";
    private const string NamedB = "{matchFields: [{key: metadata.name, operator: In, values: [b]}]}";
    private const string OnA = "nodeSelector: {host: a}";
    private const string Taint = "{key: team, value: red, effect: NoSchedule}";

    [Theory]
    [InlineData("nodeSelector: {host: b}", "b")]
    [InlineData("affinity: {nodeAffinity: {" + Required + ": {nodeSelectorTerms: [" + OnB + "]}}}", "b")]
    [InlineData("affinity: {nodeAffinity: {" + Required + ": {nodeSelectorTerms: [" + NamedB + "]}}}", "b")]
    [InlineData("affinity: {nodeAffinity: {" + Preferred + ": [{weight: 9, preference: " + OnB + "}]}}", "b")]
    [InlineData("affinity: {podAffinity: {" + Required + ": [{" + Term + "}]}}", "a")]
    [InlineData("affinity: {podAffinity: {" + Preferred + ": [{weight: 9, podAffinityTerm: {" + Term + "}}]}}", "a")]
    [InlineData("affinity: {podAntiAffinity: {" + Preferred + ": [{weight: 9, podAffinityTerm: {" + Term + "}}]}}",
        "b")]
    [InlineData(OnA + ", affinity: {podAntiAffinity: {" + Required + ": [{" + Term + "}]}}", "")]
    [InlineData(OnA + ", affinity: {podAntiAffinity: {" + Required + ": [{" + Term + ", matchLabelKeys: [rev]}]}}",
        "a")]
    [InlineData(OnA + ", affinity: {podAntiAffinity: {" + Required + ": [{" + Term + ", mismatchLabelKeys: [tier]}]}}",
        "a")]
    [InlineData("affinity: {podAntiAffinity: {" + Required + ": [{topologyKey: host, labelSelector: "
        + "{matchExpressions: [{key: rev, operator: In, values: ['1']}]}}]}}", "b")]
    public void Selectors_and_affinities_choose_the_node(string fields, string node) =>
        Assert.Equal(node, Place(fields, taints: ""));

    [Theory]
    [InlineData("nodeSelector: {host: b}", "")]
    [InlineData("nodeSelector: {host: b}, tolerations: [" + Taint + "]", "b")]
    [InlineData("nodeSelector: {host: b}, tolerations: [{key: team, value: blue}]", "")]
    [InlineData("nodeSelector: {host: b}, tolerations: [{operator: Exists, effect: NoExecute}]", "")]
    [InlineData("nodeSelector: {host: b}, tolerations: [{operator: Exists}]", "b")]
    [InlineData(Spread + "}]", "")]
    [InlineData(Spread + ", nodeTaintsPolicy: Honor}]", "a")]
    public void Taints_count_for_tolerations_and_for_spreads(string fields, string node) =>
        Assert.Equal(node, Place(fields, Taint));

    private static string Place(string fields, string taints)
    {
        static string Json(string yaml) => RuntimeNode.Parse($"{{ {yaml} }}").ToJsonString();
        var state = new ClusterState();
        state.Apply(Given.Added(Given.Namespace("ns")));
        state.Apply(Given.Added(Given.Node("a", labels: "{'host':'a'}")));
        state.Apply(Given.Added(Given.Node("b", labels: "{'host':'b'}", spec: Json($"taints: [{taints}]"))));
        state.Apply(Given.Added(Given.Pod(
            "old", Given.Requesting("1", "'nodeName':'a'"), labels: "{'app':'web','rev':'1','tier':'x'}")));
        state.Apply(Given.Added(Given.Pod(
            "new", Given.Requesting("1", Json(fields)[1..^1]), labels: "{'app':'web','rev':'2','tier':'x'}")));
        state.Refresh();
        return state.Place(1)?.Select(pod => pod.NodeName).SingleOrDefault() ?? "";
    }
}
