namespace ControlPlane.Placement.Queues;

/// <summary>
/// Computes what each queue can hold against all others as the cluster runs now: the larger of its guarantee and its
/// equal part of what higher tiers leave. It is for display, and decides nothing. Valid until the tree changes.
/// </summary>
public sealed class Entitlement(QueueTree tree)
{
    private readonly TierUsage[] _tiers = [.. Enum.GetValues<QueueTier>().Select(tier => new TierUsage(tree, tier))];
    private readonly Dictionary<(QueueTier Tier, int Resource), double> _pools = [];

    /// <summary>Returns the amount of a resource that a queue's own pods are entitled to.</summary>
    public double Of(QueueNode queue, int resource) => PartOf(queue, queue.Tier, resource);

    private double PartOf(QueueNode queue, QueueTier tier, int resource)
    {
        if (queue.Parent is not { } parent) return PoolOf(tier, resource);
        var part = PartOf(parent, tier, resource) * _tiers[(int)tier].FractionOf(queue, null);
        part = Math.Max(part, GuaranteedOf(queue, resource));
        foreach (var (named, limit) in queue.Settings.Limit)
        {
            if (named == resource) part = Math.Min(part, limit);
        }

        return part;
    }

    // A tier can also take what lower tiers run beyond their guarantees.
    private double PoolOf(QueueTier tier, int resource)
    {
        if (_pools.TryGetValue((tier, resource), out var known)) return known;
        return _pools[(tier, resource)] = _tiers[(int)tier].PoolOf(tree.Root, resource) + BorrowedBy(tree.Root);

        double BorrowedBy(QueueNode queue)
        {
            var running = (double)tree.RunningOf(queue, resource);
            var lower = queue.Tier > tier ? running : 0;
            if (queue.Children.Count > 0) lower = queue.Children.Sum(BorrowedBy);
            return Math.Clamp(running - GuaranteedOf(queue, resource), 0, lower);
        }
    }

    private double GuaranteedOf(QueueNode queue, int resource) => queue.Settings.Guarantee.IsEmpty ? 0
        : Math.Min(Guarantees.BoundOf(tree.Table, queue, resource), (double)tree.Table.CapacityOf(resource));
}
