using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Queues;

/// <summary>
/// What the queues of one tier run, and the equal parts that follow from it. Results are cached, so an instance is
/// valid only until the tree or the table changes.
/// </summary>
internal sealed class TierUsage(QueueTree tree, QueueTier tier)
{
    private readonly Dictionary<(QueueNode Queue, int Resource), double> _used = [];
    private readonly Dictionary<QueueNode, double> _weights = [];
    private readonly Dictionary<int, double> _free = [];

    /// <summary>Returns what the pods of this tier run in a queue and its descendants.</summary>
    public double UsedBy(QueueNode queue, int resource)
    {
        if (queue.Children.Count == 0) return queue.Tier == tier ? (double)tree.RunningOf(queue, resource) : 0;
        if (_used.TryGetValue((queue, resource), out var known)) return known;
        return _used[(queue, resource)] = queue.Children.Sum(child => UsedBy(child, resource));
    }

    /// <summary>Returns a queue's fraction by weight among itself and the siblings that run pods.</summary>
    /// <param name="rival">A sibling that counts even if it runs nothing, or null.</param>
    public double FractionOf(QueueNode queue, QueueNode? rival)
    {
        var parent = queue.Parent!;
        if (!_weights.TryGetValue(parent, out var sum))
        {
            sum = _weights[parent] = parent.Children.Where(RunsPods).Sum(child => (double)child.Settings.Weight);
        }

        if (!RunsPods(queue)) sum += queue.Settings.Weight;
        if (rival is not null && !RunsPods(rival)) sum += rival.Settings.Weight;
        return queue.Settings.Weight / sum;
    }

    /// <summary>
    /// Returns what a queue's children can divide: what they use, plus what is free within their ancestors' limits.
    /// </summary>
    public double PoolOf(QueueNode parent, int resource)
    {
        var free = FreeOf(resource);
        var limited = tree.Table.RegularOf(resource);
        for (var node = parent; node is not null; node = node.Parent)
        {
            foreach (var (named, limit) in node.Settings.Limit)
            {
                if (named == limited) free = Math.Min(free, (double)(limit - tree.LimitedRunningOf(node, limited)));
            }
        }

        return UsedBy(parent, resource) + Math.Max(0, free);
    }

    private bool RunsPods(QueueNode queue) => UsedBy(queue, NodeTable.PodsResource) > 0;

    // Includes what terminating pods and reservations hold.
    private double FreeOf(int resource)
    {
        if (_free.TryGetValue(resource, out var free)) return free;
        var table = tree.Table;
        var open = table.OpenNodes.Rows();
        foreach (var (held, amount) in tree.NotRunningOn)
        {
            if (held.Resource != resource) continue;
            if (table.RowOf(held.NodeName) is var row and >= 0 && RowBits.Has(open, row)) free += (double)amount;
        }

        for (var row = 0; row < table.RowCount; row++)
        {
            if (RowBits.Has(open, row)) free += table.FreeOf(row, resource);
        }

        return _free[resource] = free;
    }
}
