using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>How pods are packed onto nodes, and how much of the unrequested capacity can still be used.</summary>
internal sealed class ClusterPacking
{
    public ClusterPacking(ClusterSnapshot cluster)
    {
        var requests = cluster.Nodes.SelectMany(node => cluster.PodItemsOn(node.Metadata.Name))
            .Select(pod => pod.Requests).Where(amounts => amounts != default).ToList();
        MedianPod = new(Median(requests, ComputeResource.Cpu), Median(requests, ComputeResource.Memory), 0);
        Nodes = [.. cluster.Nodes.Select(node => Pack(cluster, node))];
        Allocatable = ComputeAmounts.Sum(Nodes.Select(node => node.Use.Allocatable));
    }

    /// <summary>The median CPU and memory requests of the scheduled pods that have requests.</summary>
    public ComputeAmounts MedianPod { get; }

    public IReadOnlyList<PackedNode> Nodes { get; }

    public ComputeAmounts Allocatable { get; }

    /// <summary>Returns the requests of each queue on some nodes, sorted by queue.</summary>
    public static List<(string Queue, ComputeAmounts Requests)> ByQueue(IEnumerable<PackedNode> nodes) =>
    [
        .. nodes.SelectMany(node => node.Pods)
            .AggregateBy(pod => pod.Queue, default(ComputeAmounts), (sum, pod) => sum + pod.Item.Requests)
            .OrderBy(queue => queue.Key, StringComparer.Ordinal).Select(queue => (queue.Key, queue.Value)),
    ];

    /// <summary>Returns the unrequested capacity of those nodes that are in one state.</summary>
    public static ComputeAmounts Unrequested(IEnumerable<PackedNode> nodes, SpareCapacity state) =>
        ComputeAmounts.Sum(nodes.Where(node => node.Spare == state).Select(node => node.Unrequested));

    private static double Median(List<ComputeAmounts> requests, ComputeResource resource) =>
        requests.Select(resource.Of).Order().ElementAtOrDefault(requests.Count / 2);

    private PackedNode Pack(ClusterSnapshot cluster, Node node)
    {
        var use = cluster.UseOf(node);
        var hasSlot = !Quantity.TryParse(node.Status.Allocatable?.GetValueOrDefault("pods") ?? "", out var slots)
            || use.PodCount < slots.Value;
        var fitsMedianPod = hasSlot && (use.Allocatable - use.Requested).Covers(MedianPod);
        var spare = fitsMedianPod ? SpareCapacity.Free : SpareCapacity.Stranded;
        if (!use.IsReady || use.IsCordoned) spare = SpareCapacity.Unschedulable;
        return new(node, use, spare,
            [.. cluster.PodItemsOn(node.Metadata.Name).Where(pod => !pod.IsRevocable)
                .Select(pod => (cluster.QueueOf(pod.Object.Namespace!), pod))]);
    }
}

/// <summary>Whether pods can use a node's unrequested capacity.</summary>
internal enum SpareCapacity
{
    Free,

    /// <summary>The node lacks the CPU, the memory or a pod slot for the median pod.</summary>
    Stranded,

    /// <summary>The node is cordoned or not ready.</summary>
    Unschedulable,
}

internal sealed record PackedNode(
    Node Node, NodeUse Use, SpareCapacity Spare, IReadOnlyList<(string Queue, ClusterItem Item)> Pods)
{
    public ComputeAmounts Unrequested => Use.Allocatable - Use.Requested;

    /// <summary>The largest requested fraction of any resource.</summary>
    public double Fullness { get; } = Math.Max(ComputeResource.Gpu.PartOf(Use.Requested, Use.Allocatable),
        Math.Max(Use.CpuPart, ComputeResource.Memory.PartOf(Use.Requested, Use.Allocatable)));

    /// <summary>The largest stranded fraction of any resource.</summary>
    public double StrandedPart => Spare != SpareCapacity.Stranded ? 0 : ComputeResource.Measured
        .Append(ComputeResource.Gpu).Max(resource => resource.PartOf(Unrequested, Use.Allocatable));
}
