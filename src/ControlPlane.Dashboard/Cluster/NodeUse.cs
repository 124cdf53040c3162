using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>The state of a node and the share of it that pods request.</summary>
/// <param name="CpuPart">The requested fraction of the node's CPU, from 0 to 1.</param>
/// <param name="PodCount">The number of unfinished pods.</param>
internal sealed record NodeUse(bool IsReady, bool IsCordoned, double CpuPart, int PodCount)
{
    /// <summary>A symbol that conveys the same state as the color, for accessibility.</summary>
    public string Mark => !IsReady ? "✕" : IsCordoned ? "–" : PodCount == 0 ? "" : $"{PodCount}";

    public string Words
    {
        get
        {
            var state = !IsReady ? "not ready" : IsCordoned ? "ready, cordoned" : "ready";
            return $"{state}, {PodCount} pods request {CpuPart:P0} of its CPU";
        }
    }

    public static NodeUse Of(Node node, IEnumerable<ClusterItem> pods) =>
        new(node.IsReady, node.Spec.Unschedulable, PartOf(node, pods.Sum(pod => pod.CpuMilli)), pods.Count());

    /// <summary>Returns an amount of CPU as a fraction of the node's allocatable CPU.</summary>
    public static double PartOf(Node node, double cpuMilli)
    {
        _ = Quantity.TryParse(node.Status.Allocatable?.GetValueOrDefault("cpu") ?? "0", out var allocatable);
        return allocatable.IsZero ? 0 : cpuMilli / allocatable.MilliValue;
    }

    public static string ZoneOf(Node node) =>
        node.Metadata.Labels?.GetValueOrDefault("topology.kubernetes.io/zone") ?? "";
}
