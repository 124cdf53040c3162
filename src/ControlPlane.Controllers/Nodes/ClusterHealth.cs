using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.Nodes;

/// <summary>The overall health of the cluster's nodes, and the current eviction allowance.</summary>
/// <param name="IsPartitioned">
/// Whether so many nodes are unreachable that a network partition is assumed. If so, no pods are evicted from
/// unreachable nodes.
/// </param>
/// <param name="Allowance">The number of nodes on which eviction may start in this sweep.</param>
internal readonly record struct ClusterHealth(bool IsPartitioned, int Allowance)
{
    // Assume a network partition only if at least this many nodes are unreachable.
    private const int UnreachableNodesMin = 3;

    /// <param name="unhealthy">Must include every node on which eviction has started.</param>
    public static ClusterHealth Of(
        int nodeCount, int unreachableCount, IEnumerable<Node> unhealthy, NodeOptions options, DateTimeOffset now)
    {
        var isMost = unreachableCount >= UnreachableNodesMin
            && unreachableCount >= nodeCount * options.PartitionThreshold;
        if (isMost || (nodeCount > 0 && unreachableCount == nodeCount)) return new(true, 0);
        return new(false, AllowanceAt(options.EvictionsPerSecond, unhealthy, now));
    }

    // The rate is derived from the taints' timestamps, so the limit holds across leader changes without extra state.
    private static int AllowanceAt(double perSecond, IEnumerable<Node> nodes, DateTimeOffset now)
    {
        if (perSecond <= 0) return 0;
        var window = Saturating.Seconds(Math.Max(1, 1 / perSecond));
        var recent = nodes.Count(node => NodeTaints.EvictingSince(node) is { } time && now - time < window);
        return Math.Max(0, (int)Math.Round(perSecond * window.TotalSeconds) - recent);
    }
}
