using System.Collections.Immutable;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Queues;

/// <summary>
/// Decides which queue to serve next, by weighted hierarchical Dominant Resource Fairness with guarantees, limits and
/// tiers. Siblings that DRF cannot tell apart take turns by <see cref="TurnOrder"/>. Not thread-safe.
/// </summary>
/// <remarks>
/// <para>See Ghodsi et al., NSDI 2011 (DRF) and Bhattacharya et al., SoCC 2013 (H-DRF). A queue's usage, as its parent
/// counts it, is the sum over its children, with two adjustments: unblocked children are scaled down to the least
/// served one, and saturated resources are ignored. A plain sum causes starvation, since a child that dominates one
/// resource would hold back a sibling that needs another.</para>
/// <para>Any queue can have both children and pods. A parent's own pods are treated as one more child of weight
/// 1.</para>
/// </remarks>
public sealed class QueueTree
{
    private readonly NodeTable _table;
    private readonly QueueNode _root = new(new QueueSettings(""));
    private readonly Dictionary<string, QueueNode> _leaves = new(StringComparer.Ordinal);
    private readonly List<QueueNode> _nodes = [];
    private readonly List<QueueNode> _guaranteed = [];

    // The shared resources, in order of first use. Excludes host ports.
    private readonly List<int> _resources = [];
    private int[] _slotOf = [];

    // For each slot, whether the next pod of any open queue requests it. Other resources are saturated or not needed.
    private bool[] _isWanted = [];
    private QueueTier _tier;

    // Shares are recomputed lazily in Next: either all of them, or only the changed queue and its ancestors.
    private bool _isStale = true;
    private QueueNode? _changed;

    /// <param name="table">The nodes whose resources are shared.</param>
    /// <param name="queues">
    /// The queues. Ties go to the earlier one, and a queue in a parent cycle becomes top-level.
    /// </param>
    public QueueTree(NodeTable table, IEnumerable<QueueSettings> queues)
    {
        _table = table;
        Past = new(this);
        Turns = new(this);
        var nodes = new Dictionary<string, QueueNode>(StringComparer.Ordinal);
        foreach (var settings in queues) nodes.Add(settings.Name, new(settings));
        foreach (var node in nodes.Values) node.Parent = nodes.GetValueOrDefault(node.Settings.ParentName ?? "");
        var cycles = nodes.Values.Where(node => IsInCycle(node, nodes.Count)).ToList();
        foreach (var node in cycles) node.Parent = _root;
        foreach (var node in nodes.Values) node.Parent ??= _root;

        foreach (var node in nodes.Values) node.Parent!.Children.Add(node);
        All = nodes.Values;
        Collect(_root);
    }

    /// <summary>All queues except the root.</summary>
    public IReadOnlyCollection<QueueNode> All { get; }

    public PastUsage Past { get; }

    public TurnOrder Turns { get; }

    /// <summary>The resources that any queue has used, by slot.</summary>
    public IReadOnlyList<int> Resources => _resources;

    /// <summary>Returns the leaf for a queue's own pods, or null if the queue does not exist.</summary>
    public QueueNode? Find(string name) => _leaves.GetValueOrDefault(name);

    /// <summary>Adds assigned pods to a queue's usage.</summary>
    /// <param name="requests">The requests of each pod.</param>
    public void Allocate(QueueNode queue, ImmutableArray<ResourceAmount> requests, int podCount = 1) =>
        Count(queue, requests, podCount);

    /// <summary>Removes a pod from a queue's usage.</summary>
    public void Release(QueueNode queue, ImmutableArray<ResourceAmount> requests) => Count(queue, requests, -1);

    /// <summary>Starts a round, with no queue having a next pod yet.</summary>
    public void StartRound()
    {
        foreach (var node in _leaves.Values) node.Next = default;
        _tier = QueueTier.Production;
        _isStale = true;
    }

    /// <summary>Sets the requests of a queue's next pod.</summary>
    /// <param name="requests">Default if it has no more pods in this round.</param>
    public void SetNext(QueueNode queue, ImmutableArray<ResourceAmount> requests)
    {
        if (queue.Next == requests) return;
        queue.Next = requests;
        _isStale = true;
    }

    /// <summary>Returns the queue to serve next, or null if none has a pending pod.</summary>
    public QueueNode? Next()
    {
        if (_isStale) Recompute();
        for (var changed = _changed; changed is not null; changed = changed.Parent) Recompute(changed);
        _changed = null;
        if (NextBelowGuarantee() is { } underserved) return underserved;
        while (!_root.IsOpen)
        {
            if (_tier == QueueTier.Preemptible) return null;
            _tier++;
            Recompute();
        }

        return _root.Contender.Leaf;
    }

    /// <summary>Returns whether the queue or an ancestor has a limit.</summary>
    internal static bool IsLimited(QueueNode queue)
    {
        for (var node = queue; node is not null; node = node.Parent)
        {
            if (!node.Settings.Limit.IsEmpty) return true;
        }

        return false;
    }

    /// <summary>
    /// Returns the queue or ancestor whose limit such a pod would exceed, with the resource, or null.
    /// </summary>
    public (QueueNode Queue, int Resource)? FindExceededLimit(QueueNode queue, ImmutableArray<ResourceAmount> requests)
    {
        for (var node = queue; node is not null; node = node.Parent)
        {
            foreach (var (resource, amount) in node.Settings.Limit)
            {
                var requested = LimitedAmountOf(requests, resource);
                if (requested > 0 && LimitedUsageOf(node, resource) + requested > amount) return (node, resource);
            }
        }

        return null;
    }

    /// <summary>
    /// Returns the highest of the queue and its ancestors that exceeds its limit for a resource that such a pod
    /// requests, or null.
    /// </summary>
    public QueueNode? FindOverLimit(QueueNode queue, ImmutableArray<ResourceAmount> requests)
    {
        QueueNode? highest = null;
        for (var node = queue; node is not null; node = node.Parent)
        {
            foreach (var (resource, limit) in node.Settings.Limit)
            {
                if (LimitedAmountOf(requests, resource) > 0 && LimitedUsageOf(node, resource) > limit) highest = node;
            }
        }

        return highest;
    }

    /// <summary>
    /// Returns the amounts by which such a pod would exceed the limits of the queue and its ancestors.
    /// </summary>
    public IEnumerable<(QueueNode Queue, int Resource, Int128 Amount)> ExcessOf(
        QueueNode queue, ImmutableArray<ResourceAmount> requests)
    {
        for (var node = queue; node is not null; node = node.Parent)
        {
            foreach (var (resource, limit) in node.Settings.Limit)
            {
                var requested = LimitedAmountOf(requests, resource);
                var excess = LimitedUsageOf(node, resource) + requested - limit;
                if (requested > 0 && excess > 0) yield return (node, resource, excess);
            }
        }
    }

    /// <summary>Marks a part of a queue's usage as terminating or only reserved.</summary>
    /// <param name="sign">1 to mark it, or -1 to undo that.</param>
    public void CountNotRunning(QueueNode queue, string nodeName, ImmutableArray<ResourceAmount> requests, int sign)
    {
        foreach (var (resource, amount) in requests)
        {
            if (amount == 0 || _table.IsHostPort(resource)) continue;
            var onNode = NotRunningOn.GetValueOrDefault((nodeName, resource)) + Math.BigMul(sign, amount);
            if (onNode == 0) NotRunningOn.Remove((nodeName, resource));
            else NotRunningOn[(nodeName, resource)] = onNode;
            var slot = EnsureSlot(resource);
            for (var node = queue; node is not null; node = node.Parent)
            {
                if (node.NotRunning.Length <= slot) node.NotRunning = Longer(node.NotRunning, slot);
                node.NotRunning[slot] += Math.BigMul(sign, amount);
            }
        }
    }

    /// <summary>Returns the usage that remains after terminating pods have exited, without reservations.</summary>
    public Int128 RunningOf(QueueNode queue, int resource) =>
        SlotOf(resource) is var slot and >= 0 && slot < queue.NotRunning.Length
            ? UsageOf(queue, resource) - queue.NotRunning[slot] : UsageOf(queue, resource);

    /// <summary>Returns the part of <see cref="LimitedUsageOf"/> that <see cref="RunningOf"/> counts.</summary>
    public Int128 LimitedRunningOf(QueueNode queue, int resource)
    {
        Int128 sum = 0;
        foreach (var column in _resources)
        {
            if (_table.RegularOf(column) == resource) sum += RunningOf(queue, column);
        }

        return sum;
    }

    /// <summary>Returns the usage of a resource by a queue and its descendants.</summary>
    public Int128 UsageOf(QueueNode queue, int resource) =>
        SlotOf(resource) is var slot and >= 0 && slot < queue.Used.Length ? queue.Used[slot] : 0;

    /// <summary>Returns the usage that counts toward a limit, which includes revocable capacity.</summary>
    public Int128 LimitedUsageOf(QueueNode queue, int resource)
    {
        Int128 sum = 0;
        foreach (var column in _resources)
        {
            if (_table.RegularOf(column) == resource) sum += UsageOf(queue, column);
        }

        return sum;
    }

    /// <summary>Whether any queue uses revocable capacity.</summary>
    public bool HasRevocableUsage =>
        _resources.Exists(column => _table.IsRevocable(column) && UsageOf(_root, column) > 0);

    /// <summary>Returns the usage of all resources by a queue and its descendants.</summary>
    public Dictionary<int, Int128> UsageOf(QueueNode queue) =>
        _resources.ToDictionary(resource => resource, resource => UsageOf(queue, resource));

    /// <summary>Returns the largest share of any cluster resource that the amounts represent, from 0 to 1.</summary>
    public double DominantShareOf(Dictionary<int, Int128> amounts) => amounts.Select(ShareOf).Append(0).Max();

    /// <summary>Returns the dominant share of a pod's requests.</summary>
    public double DominantShareOf(ImmutableArray<ResourceAmount> requests) =>
        requests.Select(request => ShareOf(new(request.Resource, request.Amount))).Append(0).Max();

    private double ShareOf(KeyValuePair<int, Int128> amount) =>
        !_table.IsHostPort(amount.Key) && _table.TotalOf(amount.Key) is var total && total > 0
            ? (double)amount.Value / (double)total : 0;

    internal QueueNode Root => _root;

    internal NodeTable Table => _table;

    /// <summary>All nodes including the root, children before their parents.</summary>
    internal List<QueueNode> Nodes => _nodes;

    /// <summary>The totals of <see cref="CountNotRunning"/> by node.</summary>
    internal Dictionary<(string NodeName, int Resource), Int128> NotRunningOn { get; } = [];

    /// <summary>The nodes that hold pods: one for each queue.</summary>
    internal IReadOnlyCollection<QueueNode> Leaves => _leaves.Values;

    private static bool IsInCycle(QueueNode node, int nodeCount)
    {
        var steps = 0;
        var above = node.Parent;
        while (above is not null && above != node && steps++ < nodeCount) above = above.Parent;
        return above == node;
    }

    // A queue with children gets an extra leaf for its own pods.
    private void Collect(QueueNode node)
    {
        if (node.Parent is { } parent) node.Tier = node.Settings.Tier ?? parent.Tier;
        if (node.Children.Count == 0) _leaves[node.Name] = node;
        else if (node != _root)
        {
            var own = new QueueNode(new(node.Name)) { Parent = node, Tier = node.Tier };
            node.Children.Add(own);
            _nodes.Add(own);
            _leaves[node.Name] = own;
        }

        if (!node.Settings.Guarantee.IsEmpty) _guaranteed.Add(node);
        foreach (var child in node.Children)
        {
            if (child.Name != node.Name) Collect(child);
        }

        // Children precede their parents.
        _nodes.Add(node);
    }

    private void Count(QueueNode queue, ImmutableArray<ResourceAmount> requests, int podCount)
    {
        foreach (var (resource, amount) in requests)
        {
            var slot = SlotOf(resource);
            if (amount == 0 || (slot < 0 && _table.IsHostPort(resource))) continue;
            if (slot < 0) slot = AddSlot(resource);
            var change = Math.BigMul(podCount, amount);
            for (var node = queue; node is not null; node = node.Parent)
            {
                if (node.Used.Length <= slot) node.Used = Longer(node.Used, slot);
                node.Used[slot] += change;
            }
        }

        if (_changed is not null && _changed != queue) _isStale = true;
        _changed = queue;
    }

    internal static T[] Longer<T>(T[] array, int index)
    {
        Array.Resize(ref array, Math.Max(4, (index + 1) * 2));
        return array;
    }

    // Returns -1 if no queue has used the resource yet.
    internal int SlotOf(int resource) => resource < _slotOf.Length ? _slotOf[resource] - 1 : -1;

    internal int EnsureSlot(int resource) => SlotOf(resource) is var slot and >= 0 ? slot : AddSlot(resource);

    private int AddSlot(int resource)
    {
        if (resource >= _slotOf.Length) _slotOf = Longer(_slotOf, resource);
        _isStale = true;
        _resources.Add(resource);
        _slotOf[resource] = _resources.Count;
        return _resources.Count - 1;
    }

    private void Recompute()
    {
        _isStale = false;
        _changed = null;
        if (_isWanted.Length < _resources.Count) _isWanted = new bool[_resources.Count];
        Array.Clear(_isWanted);
        foreach (var leaf in _leaves.Values)
        {
            if (!leaf.HasNext || leaf.Tier != _tier) continue;
            foreach (var (resource, amount) in leaf.Next)
            {
                if (amount > 0 && SlotOf(resource) is var slot and >= 0) _isWanted[slot] = true;
            }
        }

        foreach (var node in _nodes) Recompute(node);
    }

    /// <summary>Computes a queue's level from its usage or from its children, which must be up to date.</summary>
    private void Recompute(QueueNode node)
    {
        if (node.Vector.Length < _resources.Count) node.Vector = Longer(node.Vector, _resources.Count - 1);
        if (node.Children.Count == 0)
        {
            node.IsOpen = node.HasNext && node.Tier == _tier;
            for (var slot = 0; slot < _resources.Count; slot++)
            {
                var total = (double)_table.TotalOf(_resources[slot]);
                node.Vector[slot] = total > 0 && slot < node.Used.Length ? (double)node.Used[slot] / total : 0;
            }
        }
        else
        {
            SumChildren(node);
        }

        node.Level = LevelOf(node);
        if (node.IsOpen) node.Contender = Turns.ContenderOf(node, NextUnder(node));
    }

    private QueueNode NextUnder(QueueNode node)
    {
        if (node.Children.Count == 0) return node;
        var mark = Turns.Mark;
        foreach (var child in node.Children)
        {
            if (child.IsOpen) Turns.Add(child.Contender);
        }

        return Turns.Choose(mark);
    }

    private void SumChildren(QueueNode node)
    {
        node.IsOpen = false;
        var least = double.PositiveInfinity;
        foreach (var child in node.Children)
        {
            if (!child.IsOpen) continue;
            node.IsOpen = true;
            least = Math.Min(least, child.Level);
        }

        Array.Clear(node.Vector);
        foreach (var child in node.Children)
        {
            // Blocked children are not scaled, since holding the parent back for them would help no queue.
            var scale = 1.0;
            if (child.IsOpen) scale = child.Level > 0 ? least / child.Level : 0;
            for (var slot = 0; slot < _resources.Count && slot < child.Vector.Length; slot++)
            {
                node.Vector[slot] += child.Vector[slot] * scale;
            }
        }
    }

    private double LevelOf(QueueNode node)
    {
        var level = 0.0;
        var whole = 0.0;
        for (var slot = 0; slot < _resources.Count; slot++)
        {
            whole = Math.Max(whole, node.Vector[slot]);
            if (node.Children.Count == 0 || _isWanted[slot]) level = Math.Max(level, node.Vector[slot]);
        }

        return (level == 0 && !node.IsOpen ? whole : level) / node.Settings.Weight;
    }

    /// <summary>
    /// Finds the queue furthest below its guarantee, and returns the next of its leaves that can use the missing
    /// resources.
    /// </summary>
    private QueueNode? NextBelowGuarantee()
    {
        QueueNode? underserved = null;
        var least = 1.0;
        foreach (var node in _guaranteed)
        {
            if (FillOf(node, node) is var fill && fill < least)
            {
                underserved = node;
                least = fill;
            }
        }

        return underserved is null ? null : NextWithinGuarantee(underserved, underserved);
    }

    private QueueNode NextWithinGuarantee(QueueNode guaranteed, QueueNode node)
    {
        if (node.Children.Count == 0) return node;
        var tier = QueueTier.Preemptible;
        foreach (var child in node.Children)
        {
            if (child.Tier < tier && FillOf(guaranteed, child) < 1) tier = child.Tier;
        }

        var mark = Turns.Mark;
        foreach (var child in node.Children)
        {
            if (child.Tier != tier || FillOf(guaranteed, child) >= 1) continue;
            Turns.Add(Turns.ContenderOf(child, NextWithinGuarantee(guaranteed, child)));
        }

        return Turns.Choose(mark);
    }

    /// <summary>
    /// Returns how full a guarantee is for the resources that a descendant's next pod requests, minimized over
    /// descendants. At 1 or more, the guarantee helps none of them.
    /// </summary>
    private double FillOf(QueueNode guaranteed, QueueNode below)
    {
        if (below.Children.Count > 0)
        {
            var least = 1.0;
            foreach (var child in below.Children) least = Math.Min(least, FillOf(guaranteed, child));
            return least;
        }

        if (!below.HasNext) return 1;
        var fill = -1.0;
        foreach (var (resource, amount) in guaranteed.Settings.Guarantee)
        {
            if (amount == 0 || AmountOf(below.Next, resource) == 0) continue;
            fill = Math.Max(fill, (double)UsageOf(guaranteed, resource) / amount);
        }

        return fill < 0 ? 1 : fill;
    }

    internal long LimitedAmountOf(ImmutableArray<ResourceAmount> requests, int resource)
    {
        foreach (var request in requests)
        {
            if (_table.RegularOf(request.Resource) == resource) return request.Amount;
        }

        return 0;
    }

    private static long AmountOf(ImmutableArray<ResourceAmount> requests, int resource)
    {
        foreach (var request in requests)
        {
            if (request.Resource == resource) return request.Amount;
        }

        return 0;
    }
}
