namespace ControlPlane.Placement.Queues;

/// <summary>
/// What each queue of a tree has held of each resource, as an exponentially weighted average over time (ADR 29). It
/// decides whose turn it is, and never who is preempted.
/// </summary>
public sealed class PastUsage
{
    // What a queue may be behind its siblings when it starts to wait, as a fraction of their parent's usage. It is what
    // an average gains in a 24th of the half-life: 1 - 2^(-1/24).
    private const double CreditMax = 0.0285;

    private const int TierCount = (int)QueueTier.Preemptible + 1;

    private readonly QueueTree _tree;

    internal PastUsage(QueueTree tree) => _tree = tree;

    /// <summary>False until time has passed or a usage was restored. Queues are then served by share alone.</summary>
    public bool IsKnown { get; private set; }

    /// <summary>Returns a queue's average of a resource, in the resource's unit.</summary>
    public double Of(QueueNode queue, int resource) => InSlot(queue, _tree.SlotOf(resource));

    /// <summary>Sets one queue's average. Its ancestors keep theirs.</summary>
    public void Set(QueueNode queue, int resource, double amount)
    {
        IsKnown = true;
        var slot = _tree.EnsureSlot(resource);
        if (queue.Past.Length <= slot) queue.Past = QueueTree.Longer(queue.Past, slot);
        queue.Past[slot] = amount;
    }

    /// <summary>Accounts for a period in which each queue held what it holds now.</summary>
    /// <param name="retained">The weight of the earlier average: 0.5 after one half-life.</param>
    public void Advance(double retained)
    {
        for (var slot = 0; slot < _tree.Resources.Count; slot++)
        {
            var resource = _tree.Resources[slot];
            foreach (var queue in _tree.Nodes)
            {
                var held = (double)_tree.UsageOf(queue, resource);
                Set(queue, resource, (InSlot(queue, slot) * retained) + (held * (1 - retained)));
            }
        }
    }

    /// <summary>Subtracts an amount from the average of a queue and its ancestors.</summary>
    public void Refund(QueueNode queue, int resource, double amount)
    {
        for (var node = queue; node is not null; node = node.Parent)
        {
            Set(node, resource, Math.Max(0, Of(node, resource) - amount));
        }
    }

    /// <summary>
    /// Raises the averages of the queues that do not wait for a resource, so that none can save up turns while idle.
    /// </summary>
    /// <param name="waiting">Each queue that waits for a resource, and its ancestors.</param>
    public void LimitCredit(IReadOnlySet<(QueueNode Queue, int Resource)> waiting)
    {
        foreach (var parent in _tree.Nodes) LimitCredit(parent, waiting, only: null);
    }

    /// <summary>Takes over the averages of the tree that this one replaces. A new queue is like an idle one.</summary>
    public void CopyFrom(PastUsage earlier)
    {
        if (!earlier.IsKnown) return;
        var old = earlier._tree;
        var named = old.All.ToDictionary(queue => queue.Name);
        var added = new HashSet<QueueNode>();
        foreach (var queue in _tree.Nodes)
        {
            var isOwnLeaf = queue.Name == queue.Parent?.Name;
            var source = isOwnLeaf ? old.Find(queue.Name) : named.GetValueOrDefault(queue.Name);
            if (queue == _tree.Root) source = old.Root;
            if (source is null)
            {
                added.Add(queue);
                continue;
            }

            // A new weight applies from now on, and not to the past.
            var scale = (double)queue.Settings.Weight / source.Settings.Weight;
            foreach (var resource in old.Resources) Set(queue, resource, earlier.Of(source, resource) * scale);
        }

        HashSet<(QueueNode, int)> waiting = [];
        foreach (var parent in added.Select(queue => queue.Parent!).Distinct()) LimitCredit(parent, waiting, added);
    }

    /// <summary>Returns a queue's average ÷ its weight.</summary>
    internal static double WeightedIn(QueueNode queue, int slot) => InSlot(queue, slot) / queue.Settings.Weight;

    private static double InSlot(QueueNode queue, int slot) =>
        slot >= 0 && slot < queue.Past.Length ? queue.Past[slot] : 0;

    // The reference is the waiting sibling of the same tier that is next, or if none waits, the one that used most.
    private void LimitCredit(
        QueueNode parent, IReadOnlySet<(QueueNode Queue, int Resource)> waiting, HashSet<QueueNode>? only)
    {
        if (parent.Children.Count < 2) return;
        Span<double> leastWaiting = stackalloc double[TierCount];
        Span<double> most = stackalloc double[TierCount];
        for (var slot = 0; slot < _tree.Resources.Count; slot++)
        {
            var resource = _tree.Resources[slot];
            leastWaiting.Fill(double.PositiveInfinity);
            most.Clear();
            foreach (var child in parent.Children)
            {
                var tier = (int)child.Tier;
                var past = WeightedIn(child, slot);
                most[tier] = Math.Max(most[tier], past);
                if (waiting.Contains((child, resource))) leastWaiting[tier] = Math.Min(leastWaiting[tier], past);
            }

            var credit = CreditMax * Math.Max(InSlot(parent, slot), (double)_tree.UsageOf(parent, resource));
            foreach (var child in parent.Children)
            {
                if (only?.Contains(child) == false) continue;
                var reference = Math.Min(leastWaiting[(int)child.Tier], most[(int)child.Tier]);
                var floor = (reference * child.Settings.Weight) - credit;
                if (InSlot(child, slot) < floor) Set(child, resource, floor);
            }
        }
    }
}
