using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Nodes;

/// <summary>The topology labels of simulated nodes: three zones, with racks of twenty nodes.</summary>
internal static class SimulatedTopology
{
    private const int ZoneCount = 3;
    private const int NodesPerRack = 20;

    /// <param name="index">
    /// The node's zero-based index. Consecutive nodes are in different zones, so that even a small pool spans all
    /// three.
    /// </param>
    public static ImmutableDictionary<string, string> LabelsOf(int index)
    {
        var zone = $"zone-{(char)('a' + (index % ZoneCount))}";
        return ImmutableDictionary<string, string>.Empty
            .Add(Node.SimulatedLabel, "true")
            .Add("topology.kubernetes.io/zone", zone)
            .Add("controlplane.dev/rack", $"{zone}-{index / ZoneCount / NodesPerRack}");
    }
}
