using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Tests.Agent.Nodes;

public sealed class NodeFlagParserTests
{
    [Fact]
    public void Labels_and_taints_are_parsed_in_kubectl_syntax()
    {
        Assert.Equal("ssd", NodeFlagParser.ParseLabels("zone=a, disk=ssd")["disk"]);
        Taint[] expected = [new("team", "a", "NoSchedule"), new("gpu", null, "NoExecute")];
        Assert.Equal(expected, NodeFlagParser.ParseTaints("team=a:NoSchedule,gpu:NoExecute"));
    }

    [Theory]
    [InlineData("zone")]
    [InlineData("=a")]
    [InlineData("a=b=c")]
    public void A_wrong_label_is_named(string text) =>
        Assert.Contains($"\"{text}\"", Assert.Throws<FormatException>(() => NodeFlagParser.ParseLabels(text)).Message);

    [Theory]
    [InlineData("team=a")]
    [InlineData("team=a:Never")]
    [InlineData("=a:NoSchedule")]
    public void A_wrong_taint_is_named(string text) =>
        Assert.Contains($"\"{text}\"", Assert.Throws<FormatException>(() => NodeFlagParser.ParseTaints(text)).Message);

    [Fact]
    public void Simulated_nodes_are_spread_over_three_zones_and_racks_of_twenty()
    {
        var places = Enumerable.Range(0, 120).Select(SimulatedTopology.LabelsOf).ToList();
        Assert.Equal(3, places.Take(3).Select(place => place["topology.kubernetes.io/zone"]).Distinct().Count());
        Assert.All(places.GroupBy(place => place["controlplane.dev/rack"]), rack => Assert.Equal(20, rack.Count()));
    }
}
