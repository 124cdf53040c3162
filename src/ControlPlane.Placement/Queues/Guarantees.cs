using System.Collections.Immutable;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Queues;

/// <summary>Decides whether a pod is within a guarantee.</summary>
/// <remarks>
/// It is if it requests a resource that the guarantee names, and the queue stays within the guarantee in every resource
/// that the pod requests. For an unnamed resource, the bound is the guarantee's largest fraction of the cluster.
/// Otherwise a pod that requests a millicore could claim all memory.
/// </remarks>
public static class Guarantees
{
    /// <summary>The tolerance for comparing ratios. It is far below the smallest pod's share of a cluster.</summary>
    internal const double Rounding = 1e-11;

    /// <summary>Returns the queue or nearest ancestor whose guarantee has room for such a pod, or null.</summary>
    /// <param name="isAllocated">
    /// Whether the queue's usage already includes the pod. If so, terminating pods count too.
    /// </param>
    public static QueueNode? FindGuarantee(
        this QueueTree tree, QueueNode? queue, ImmutableArray<ResourceAmount> requests, bool isAllocated = false)
    {
        for (var node = queue?.NearestGuaranteed; node is not null; node = node.Parent?.NearestGuaranteed)
        {
            if (!AppliesTo(node, requests)) continue;
            var fits = true;
            foreach (var (resource, amount) in requests)
            {
                var used = isAllocated ? tree.UsageOf(node, resource) : tree.RunningOf(node, resource) + amount;
                fits &= amount == 0 || FillOf(tree.Table, node, resource, (double)used) <= 1 + Rounding;
            }

            if (fits) return node;
        }

        return null;
    }

    /// <summary>Returns a resource in which such a pod would exceed its nearest guarantee, or null.</summary>
    public static int? FindExceededGuarantee(
        this QueueTree tree, QueueNode queue, ImmutableArray<ResourceAmount> requests)
    {
        if (queue.NearestGuaranteed is not { } node || !AppliesTo(node, requests)) return null;
        foreach (var (resource, amount) in requests)
        {
            var used = (double)(tree.RunningOf(node, resource) + amount);
            if (amount > 0 && FillOf(tree.Table, node, resource, used) > 1 + Rounding) return resource;
        }

        return null;
    }

    /// <summary>Returns whether a pod requests a resource that a queue's guarantee names.</summary>
    internal static bool AppliesTo(QueueNode queue, ImmutableArray<ResourceAmount> requests)
    {
        foreach (var (resource, amount) in queue.Settings.Guarantee)
        {
            if (amount > 0 && NodeTable.AmountOf(requests, resource) > 0) return true;
        }

        return false;
    }

    /// <summary>Returns a usage as a fraction of what a queue's guarantee allows of that resource.</summary>
    internal static double FillOf(NodeTable table, QueueNode queue, int resource, double used) =>
        used <= 0 || table.IsHostPort(resource) ? 0 : used / BoundOf(table, queue, resource);

    /// <summary>Returns how much of a resource a queue's guarantee covers.</summary>
    internal static double BoundOf(NodeTable table, QueueNode queue, int resource)
    {
        var fraction = 0.0;
        foreach (var (named, amount) in queue.Settings.Guarantee)
        {
            if (named == resource) return amount;
            if (table.CapacityOf(named) > 0) fraction = Math.Max(fraction, amount / (double)table.CapacityOf(named));
        }

        // A small guarantee on large nodes would otherwise cover only one or two pods, however small they are.
        if (resource == NodeTable.PodsResource) fraction = Math.Max(fraction, 1.0 / Math.Max(1, table.NodeCount));
        return fraction * (double)table.CapacityOf(resource);
    }
}
