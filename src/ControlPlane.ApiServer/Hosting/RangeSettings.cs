using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>The address range flags that a server was started with, unparsed. Null if a flag was not given.</summary>
public sealed record RangeSettings(string? ClusterCidr = null, string? NodeMaskSize = null, string? ServiceRange = null)
{
    /// <summary>Returns the ranges for a new cluster.</summary>
    /// <exception cref="FormatException">The message names the invalid setting.</exception>
    public ClusterRanges ForNewCluster() => ClusterRanges.Default.With(ClusterCidr, NodeMaskSize, ServiceRange);

    /// <summary>
    /// Returns an existing cluster's ranges with the new pod ranges added. Nothing is removed or changed, because nodes
    /// and Services have addresses in those ranges.
    /// </summary>
    /// <exception cref="FormatException">
    /// An added range overlaps another, or is smaller than a node's range.
    /// </exception>
    public ClusterRanges AddTo(ClusterRanges existing) =>
        existing.With($"{string.Join(',', existing.Pods)},{ClusterCidr}".TrimEnd(','), null, null);
}
