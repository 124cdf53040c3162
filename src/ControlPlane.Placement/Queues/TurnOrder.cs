using System.Collections.Immutable;
using System.Runtime.InteropServices;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Queues;

/// <summary>One of the siblings that have a pod to start.</summary>
/// <param name="Leaf">The descendant that has the pod, or the sibling itself.</param>
/// <param name="Share">Default while no past usage is known.</param>
internal readonly record struct Contender(
    QueueNode Side, QueueNode Leaf, ImmutableArray<ResourceAmount> Requests, SideShare Share);

/// <summary>Decides whose turn it is among sibling queues (ADR 29).</summary>
/// <remarks>
/// <list type="number">
/// <item>A sibling is out if its start would lead to a preemption: another could preempt its pod at once, or would be
/// passed over and preempt a third. The least served one always stays.</item>
/// <item>Of those that request the scarcest resource, the one with the least past usage of it by weight stays. The same
/// follows for the next scarcest.</item>
/// <item>Of the rest, the least served one wins.</item>
/// </list>
/// With many small pods, step 1 leaves only queues within one pod of the least served, which is plain DRF. With one
/// GPU, it leaves all queues, and step 2 makes them take turns.
/// </remarks>
public sealed class TurnOrder
{
    private readonly QueueTree _tree;

    // A stack, so that a choice among children can run while their parent's siblings are being collected.
    private readonly List<Contender> _contenders = [];
    private Contention[] _contention = [];

    internal TurnOrder(QueueTree tree) => _tree = tree;

    /// <summary>The reservation, or null. It is its queue's turn, and so counts as if it ran.</summary>
    public (QueueNode Queue, ImmutableArray<ResourceAmount> Requests)? Reserved { get; set; }

    /// <summary>The position to pass to <see cref="Choose"/> after adding contenders.</summary>
    internal int Mark => _contenders.Count;

    /// <summary>Compares two leaves' sides by past usage ÷ weight of what their pods contend for.</summary>
    /// <returns>Negative if the first has used less, and 0 if neither has.</returns>
    public int Compare(QueueNode left, ImmutableArray<ResourceAmount> leftRequests,
        QueueNode right, ImmutableArray<ResourceAmount> rightRequests)
    {
        if (!_tree.Past.IsKnown) return 0;
        var (leftSide, rightSide) = left.SidesWith(right);
        Span<Contender> both =
        [
            new Contender(leftSide, left, leftRequests, default),
            new Contender(rightSide, right, rightRequests, default),
        ];
        var rest = KeepLeastUsed(both);
        if (rest.Length > 1) return 0;
        return rest[0].Leaf == left ? -1 : 1;
    }

    internal Contender ContenderOf(QueueNode side, QueueNode leaf) =>
        new(side, leaf, leaf.Next, _tree.Past.IsKnown ? ShareOf(side, leaf.Next) : default);

    internal void Add(Contender contender) => _contenders.Add(contender);

    /// <summary>Removes the contenders that were added after a mark, and returns the leaf whose turn it is.</summary>
    internal QueueNode Choose(int mark)
    {
        var rest = CollectionsMarshal.AsSpan(_contenders)[mark..];
        if (rest.Length > 1 && _tree.Past.IsKnown) rest = KeepLeastUsed(KeepSafe(rest));
        var leaf = LeastServed(rest).Leaf;
        CollectionsMarshal.SetCount(_contenders, mark);
        return leaf;
    }

    private static Contender LeastServed(Span<Contender> contenders)
    {
        var least = 0;
        var leastKey = long.MaxValue;
        for (var index = 0; index < contenders.Length; index++)
        {
            var key = contenders[index].Side.LevelKey;
            if (key >= leastKey) continue;
            least = index;
            leastKey = key;
        }

        return contenders[least];
    }

    private static Span<Contender> KeepSafe(Span<Contender> contenders)
    {
        var strongest = contenders[0].Share;
        // The most that a sibling would keep as a victim, if its running pods are like its next one.
        var mostKept = 0.0;
        foreach (ref var one in contenders)
        {
            mostKept = Math.Max(mostKept, one.Share.Now - (one.Share.WithPod - one.Share.Now));
            var order = one.Share.WithPod.CompareTo(strongest.WithPod);
            if (order < 0 || (order == 0 && one.Share.Now < strongest.Now)) strongest = one.Share;
        }

        var leastServed = LeastServed(contenders).Side;
        var isAnyClaiming = strongest.CanTakeFrom(mostKept);
        var count = 0;
        foreach (ref var one in contenders)
        {
            var isPreemptible = strongest.CanTakeFrom(one.Share.Now);
            var passesClaim = isAnyClaiming && !one.Share.CanTakeFrom(mostKept);
            if (one.Side == leastServed || !(isPreemptible || passesClaim)) contenders[count++] = one;
        }

        return contenders[..count];
    }

    private Span<Contender> KeepLeastUsed(Span<Contender> contenders)
    {
        if (_contention.Length < _tree.Resources.Count) _contention = new Contention[_tree.Resources.Count];
        Array.Clear(_contention);
        while (contenders.Length > 1 && ScarcestSlot(contenders) is var slot and >= 0)
        {
            _contention[slot].IsDecided = true;
            var resource = _tree.Resources[slot];
            var least = double.PositiveInfinity;
            foreach (ref var one in contenders)
            {
                if (NodeTable.AmountOf(one.Requests, resource) == 0) continue;
                least = Math.Min(least, PastUsage.WeightedIn(one.Side, slot));
            }

            var count = 0;
            foreach (ref var one in contenders)
            {
                var hasUsedMore = PastUsage.WeightedIn(one.Side, slot) > least * (1 + Guarantees.Rounding);
                if (!hasUsedMore || NodeTable.AmountOf(one.Requests, resource) == 0) contenders[count++] = one;
            }

            contenders = contenders[..count];
        }

        return contenders;
    }

    // Returns the undecided resource of which several contenders request the largest part of what is free, or -1.
    private int ScarcestSlot(Span<Contender> contenders)
    {
        CountRequests(contenders);
        var scarcest = -1;
        var highest = (OfFree: 0.0, OfTotal: 0.0);
        for (var slot = 0; slot < _tree.Resources.Count; slot++)
        {
            var resource = _tree.Resources[slot];
            var total = (double)_tree.Table.TotalOf(resource);
            if (_contention[slot].IsDecided || _contention[slot].QueueCount < 2 || total <= 0) continue;
            var requested = _contention[slot].Requested;
            // Infinite if nothing is free.
            var pressure = (requested / FreeUnder(contenders[0].Side.Parent!, resource), requested / total);
            if (pressure.CompareTo(highest) <= 0) continue;
            scarcest = slot;
            highest = pressure;
        }

        return scarcest;
    }

    private void CountRequests(Span<Contender> contenders)
    {
        foreach (ref var one in _contention.AsSpan()) one = new() { IsDecided = one.IsDecided };
        foreach (ref var one in contenders)
        {
            foreach (var (resource, amount) in one.Requests)
            {
                var slot = _tree.SlotOf(resource);
                if (amount == 0 || slot < 0) continue;
                _contention[slot].Requested += amount;
                _contention[slot].QueueCount++;
            }
        }
    }

    private double FreeUnder(QueueNode parent, int resource)
    {
        var free = _tree.Table.TotalOf(resource) - _tree.UsageOf(_tree.Root, resource);
        for (var node = parent; node is not null; node = node.Parent)
        {
            foreach (var (named, limit) in node.Settings.Limit)
            {
                if (named == resource) free = Int128.Min(free, limit - _tree.UsageOf(node, resource));
            }
        }

        return (double)Int128.Max(0, free);
    }

    private SideShare ShareOf(QueueNode side, ImmutableArray<ResourceAmount> requests)
    {
        var now = 0.0;
        for (var slot = 0; slot < _tree.Resources.Count; slot++)
        {
            now = Math.Max(now, ShareOf(side, _tree.Resources[slot], added: 0));
        }

        var withPod = now;
        foreach (var (resource, amount) in requests) withPod = Math.Max(withPod, ShareOf(side, resource, amount));
        return new(now, withPod);
    }

    private double ShareOf(QueueNode side, int resource, long added)
    {
        var total = (double)_tree.Table.TotalOf(resource);
        var used = _tree.RunningOf(side, resource) + added;
        if (Reserved is var (queue, requests) && side.Contains(queue)) used += NodeTable.AmountOf(requests, resource);
        return total > 0 ? (double)used / total / side.Settings.Weight : 0;
    }

    /// <summary>What the contenders request of one resource.</summary>
    private record struct Contention(double Requested, int QueueCount, bool IsDecided);
}
