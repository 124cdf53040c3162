using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;

namespace ControlPlane.Scheduler.Queues;

/// <summary>Decides which queue is served next: weighted Dominant Resource Fairness over a tree of queues, with
/// guarantees, limits and tiers. One caller.</summary>
/// <remarks>
/// <para>Ghodsi et al., NSDI 2011; for the tree Bhattacharya et al., SoCC 2013 (H-DRF). A queue's use as its parent
/// counts it is the sum over its children, but children that could go on are first scaled down to the least served of
/// them, and resources that no waiting pod can get any more are left out of its share. A plain sum starves queues: a
/// child that is large in one resource would hold back its sibling that wants another.</para>
/// <para>Every queue is a possible parent and a possible home of pods. A parent's own pods share with its children as
/// if they were one more child of weight 1.</para>
/// </remarks>
public sealed class QueueTree
{
    private readonly NodeTable _table;
    private readonly QueueNode _root = new(new(""));
    private readonly Dictionary<string, QueueNode> _leaves = new(StringComparer.Ordinal);
    private readonly List<QueueNode> _nodes = [];
    private readonly List<QueueNode> _guaranteed = [];

    // Resources that queues share, in the order in which they were first used. Host ports are not among them.
    private readonly List<int> _resources = [];
    private int[] _slotOf = [];

    // By slot: whether the next pod of an open queue asks for it. The others are saturated, or not needed.
    private bool[] _isWanted = [];
    private QueueTier _tier;

    // Shares are computed when the next queue is asked for: all of them, or those from the changed queue upwards.
    private bool _isStale = true;
    private QueueNode? _changed;

    /// <param name="table">The nodes whose resources are shared.</param>
    /// <param name="queues">Ties go to the earlier one. A queue whose parents form a circle stands at the top.</param>
    public QueueTree(NodeTable table, IEnumerable<QueueTerms> queues)
    {
        _table = table;
        var nodes = new Dictionary<string, QueueNode>(StringComparer.Ordinal);
        foreach (var terms in queues) nodes.Add(terms.Name, new(terms));
        foreach (var node in nodes.Values) node.Parent = nodes.GetValueOrDefault(node.Terms.ParentName ?? "");
        var circles = nodes.Values.Where(node => IsInCircle(node, nodes.Count)).ToList();
        foreach (var node in circles) node.Parent = _root;
        foreach (var node in nodes.Values) node.Parent ??= _root;

        foreach (var node in nodes.Values) node.Parent!.Children.Add(node);
        All = nodes.Values;
        Collect(_root);
    }

    /// <summary>The queues, without the root.</summary>
    public IReadOnlyCollection<QueueNode> All { get; }

    /// <summary>The place of a queue's own pods. Null: there is no such queue.</summary>
    public QueueNode? Find(string name) => _leaves.GetValueOrDefault(name);

    /// <summary>Counts pods that hold room.</summary>
    /// <param name="requests">Those of each pod.</param>
    public void Take(QueueNode queue, ImmutableArray<ResourceAmount> requests, int podCount = 1) =>
        Count(queue, requests, podCount);

    /// <summary>Counts a pod that holds room no more.</summary>
    public void Give(QueueNode queue, ImmutableArray<ResourceAmount> requests) => Count(queue, requests, -1);

    /// <summary>Begins a round, in which no queue wants anything yet.</summary>
    public void Begin()
    {
        foreach (var node in _leaves.Values) node.Next = default;
        _tier = QueueTier.Production;
        _isStale = true;
    }

    /// <summary>Sets what a queue would start next.</summary>
    /// <param name="requests">Default: nothing any more in this round.</param>
    public void Offer(QueueNode queue, ImmutableArray<ResourceAmount> requests)
    {
        if (queue.Next == requests) return;
        queue.Next = requests;
        _isStale = true;
    }

    /// <summary>The queue to serve next among those that want something; null: none is left.</summary>
    public QueueNode? Next()
    {
        if (_isStale) Renew();
        for (var changed = _changed; changed is not null; changed = changed.Parent) Renew(changed);
        _changed = null;
        if (NextBelowGuarantee() is { } needy) return needy;
        while (!_root.IsOpen)
        {
            if (_tier == QueueTier.Preemptible) return null;
            _tier++;
            Renew();
        }

        var node = _root;
        while (node.Children.Count > 0) node = LeastServed(node);
        return node;
    }

    /// <summary>Whether the queue or one above has a limit.</summary>
    internal static bool IsLimited(QueueNode queue)
    {
        for (var node = queue; node is not null; node = node.Parent)
        {
            if (!node.Terms.Limit.IsEmpty) return true;
        }

        return false;
    }

    /// <summary>The queue, this one or one above, whose limit such a pod would exceed, and the resource. Null: there is
    /// none.</summary>
    public (QueueNode Queue, int Resource)? LimitAgainst(QueueNode queue, ImmutableArray<ResourceAmount> requests)
    {
        for (var node = queue; node is not null; node = node.Parent)
        {
            foreach (var (resource, amount) in node.Terms.Limit)
            {
                var asked = AmountOf(requests, resource);
                if (asked > 0 && UseOf(node, resource) + asked > amount) return (node, resource);
            }
        }

        return null;
    }

    /// <summary>Whether the queue or one above uses more than its limit of a resource that such a pod asks
    /// for.</summary>
    public bool IsOverLimit(QueueNode queue, ImmutableArray<ResourceAmount> requests)
    {
        for (var node = queue; node is not null; node = node.Parent)
        {
            foreach (var (resource, limit) in node.Terms.Limit)
            {
                if (AmountOf(requests, resource) > 0 && UseOf(node, resource) > limit) return true;
            }
        }

        return false;
    }

    /// <summary>By how much such a pod would exceed each limit, of the queue and of those above.</summary>
    public IEnumerable<(QueueNode Queue, int Resource, Int128 Amount)> ExcessOf(
        QueueNode queue, ImmutableArray<ResourceAmount> requests)
    {
        for (var node = queue; node is not null; node = node.Parent)
        {
            foreach (var (resource, limit) in node.Terms.Limit)
            {
                var asked = AmountOf(requests, resource);
                var excess = UseOf(node, resource) + asked - limit;
                if (asked > 0 && excess > 0) yield return (node, resource, excess);
            }
        }
    }

    /// <summary>The amount of a resource that a queue and those below it use.</summary>
    public Int128 UseOf(QueueNode queue, int resource) =>
        SlotOf(resource) is var slot and >= 0 && slot < queue.Used.Length ? queue.Used[slot] : 0;

    /// <summary>The amounts of all resources that a queue and those below it use.</summary>
    public Dictionary<int, Int128> UseOf(QueueNode queue) =>
        _resources.ToDictionary(resource => resource, resource => UseOf(queue, resource));

    /// <summary>The largest share that some amounts have of any resource of the cluster; 0 to 1.</summary>
    public double DominantShareOf(Dictionary<int, Int128> amounts) => amounts.Select(ShareOf).Append(0).Max();

    /// <summary>The same of a pod's requests.</summary>
    public double DominantShareOf(ImmutableArray<ResourceAmount> requests) =>
        requests.Select(request => ShareOf(new(request.Resource, request.Amount))).Append(0).Max();

    private double ShareOf(KeyValuePair<int, Int128> amount) =>
        !_table.IsHostPort(amount.Key) && _table.TotalOf(amount.Key) is var total && total > 0
            ? (double)amount.Value / (double)total : 0;

    internal QueueNode Root => _root;

    internal NodeTable Table => _table;

    private static bool IsInCircle(QueueNode node, int nodeCount)
    {
        var steps = 0;
        var above = node.Parent;
        while (above is not null && above != node && steps++ < nodeCount) above = above.Parent;
        return above == node;
    }

    // A queue with children gets one more, for its own pods.
    private void Collect(QueueNode node)
    {
        if (node.Parent is { } parent) node.Tier = node.Terms.Tier ?? parent.Tier;
        if (node.Children.Count == 0) _leaves[node.Name] = node;
        else if (node != _root)
        {
            var own = new QueueNode(new(node.Name)) { Parent = node, Tier = node.Tier };
            node.Children.Add(own);
            _nodes.Add(own);
            _leaves[node.Name] = own;
        }

        if (!node.Terms.Guarantee.IsEmpty) _guaranteed.Add(node);
        foreach (var child in node.Children)
        {
            if (child.Name != node.Name) Collect(child);
        }

        // Children stand before their parents.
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

    private static T[] Longer<T>(T[] array, int index)
    {
        Array.Resize(ref array, Math.Max(4, (index + 1) * 2));
        return array;
    }

    // -1: no queue has used it yet.
    private int SlotOf(int resource) => resource < _slotOf.Length ? _slotOf[resource] - 1 : -1;

    private int AddSlot(int resource)
    {
        if (resource >= _slotOf.Length) _slotOf = Longer(_slotOf, resource);
        _isStale = true;
        _resources.Add(resource);
        _slotOf[resource] = _resources.Count;
        return _resources.Count - 1;
    }

    private void Renew()
    {
        (_isStale, _changed) = (false, null);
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

        foreach (var node in _nodes) Renew(node);
    }

    /// <summary>Computes a queue's level from its use, or from its children, which are up to date.</summary>
    private void Renew(QueueNode node)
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
            // Children that cannot go on count as they are: waiting for them would help no other.
            var scale = !child.IsOpen ? 1 : child.Level > 0 ? least / child.Level : 0;
            for (var slot = 0; slot < _resources.Count && slot < child.Vector.Length; slot++)
            {
                node.Vector[slot] += child.Vector[slot] * scale;
            }
        }
    }

    private double LevelOf(QueueNode node)
    {
        var (level, whole) = (0.0, 0.0);
        for (var slot = 0; slot < _resources.Count; slot++)
        {
            whole = Math.Max(whole, node.Vector[slot]);
            if (node.Children.Count == 0 || _isWanted[slot]) level = Math.Max(level, node.Vector[slot]);
        }

        return (level == 0 && !node.IsOpen ? whole : level) / node.Terms.Weight;
    }

    private static QueueNode LeastServed(QueueNode parent)
    {
        QueueNode? least = null;
        foreach (var child in parent.Children)
        {
            if (child.IsOpen && (least is null || child.LevelKey < least.LevelKey)) least = child;
        }

        return least!;
    }

    /// <summary>Of the queues below their guarantee, the one filled least; in it the least served that can use what is
    /// missing.</summary>
    private QueueNode? NextBelowGuarantee()
    {
        QueueNode? needy = null;
        var least = 1.0;
        foreach (var node in _guaranteed)
        {
            if (FillOf(node, node) is var fill && fill < least) (needy, least) = (node, fill);
        }

        if (needy is null) return null;
        var floor = needy;
        while (needy.Children.Count > 0)
        {
            QueueNode? next = null;
            foreach (var child in needy.Children)
            {
                if (FillOf(floor, child) < 1 && (next is null || IsBefore(child, next))) next = child;
            }

            needy = next!;
        }

        return needy;
    }

    private static bool IsBefore(QueueNode left, QueueNode right) =>
        left.Tier != right.Tier ? left.Tier < right.Tier : left.LevelKey < right.LevelKey;

    /// <summary>How full a guarantee is in the resources that the next pod of some queue below asks for; the least of
    /// those queues counts. 1 or more: it helps none of them.</summary>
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
        foreach (var (resource, amount) in guaranteed.Terms.Guarantee)
        {
            if (amount == 0 || AmountOf(below.Next, resource) == 0) continue;
            fill = Math.Max(fill, (double)UseOf(guaranteed, resource) / amount);
        }

        return fill < 0 ? 1 : fill;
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
