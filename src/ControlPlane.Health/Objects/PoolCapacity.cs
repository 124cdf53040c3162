using ControlPlane.Api.Kinds.Queues;

namespace ControlPlane.Health.Objects;

/// <summary>The capacity that all queues share.</summary>
/// <param name="NextQueue">The queue whose turn it is, or null.</param>
internal sealed record PoolCapacity(
    ComputeAmounts Total, ComputeAmounts Free, ComputeAmounts LargestNode, string? NextQueue)
{
    /// <summary>Reads the scheduler's figures, or adds up the nodes if the viewer may not.</summary>
    /// <returns>Null if the viewer may read neither.</returns>
    public static PoolCapacity? Of(ClusterSnapshot cluster)
    {
        var queue = cluster.Queues.FirstOrDefault(one => one.Key.Name == Queue.DefaultName);
        if (queue?.Object.ToDocument().Object("status", "pool") is { } pool)
        {
            return new(ComputeAmounts.In(pool.Object("total")), ComputeAmounts.In(pool.Object("free")),
                ComputeAmounts.In(pool.Object("largestNode")), pool.TextOrNull("nextQueue"));
        }

        if (cluster.Nodes.IsEmpty) return null;
        var uses = cluster.Nodes.Select(cluster.UseOf).ToList();
        var sizes = uses.ConvertAll(use => use.Allocatable);
        var free = uses.Where(use => use.IsReady && !use.IsCordoned).Select(use => use.Allocatable - use.Requested);
        var largest = new ComputeAmounts(
            sizes.Max(size => size.CpuMilli), sizes.Max(size => size.MemoryBytes), sizes.Max(size => size.GpuMilli));
        return new(ComputeAmounts.Sum(sizes), ComputeAmounts.Sum(free), largest, null);
    }
}
