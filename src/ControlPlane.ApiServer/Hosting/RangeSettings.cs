using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>The address ranges that a server was started with, as the flags spell them. Null: not given.</summary>
public sealed record RangeSettings(string? ClusterCidr = null, string? NodeMaskSize = null, string? ServiceRange = null)
{
    /// <summary>The ranges of a cluster that these settings create.</summary>
    /// <exception cref="FormatException">The message names the setting that is wrong.</exception>
    public ClusterRanges ForNewCluster() => ClusterRanges.Default.With(ClusterCidr, NodeMaskSize, ServiceRange);

    /// <summary>The ranges of an existing cluster afterwards. Pod ranges are added; nothing is removed or changed,
    /// since nodes and services have addresses from it.</summary>
    /// <exception cref="FormatException">An added range overlaps another, or is smaller than a node's.</exception>
    public ClusterRanges AddTo(ClusterRanges existing) =>
        existing.With($"{string.Join(',', existing.Pods)},{ClusterCidr}".TrimEnd(','), null, null);
}
