using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Scheduling.State;

/// <summary>
/// The frameworks' part of one scheduling round. Each task that they want is placed like a pending pod of their queue,
/// and the placements then become offers.
/// </summary>
internal sealed class OfferRound
{
    /// <summary>The number of tasks that one round places, which all frameworks share.</summary>
    public const int UnitsMax = 20_000;

    // What a whole-node offer includes, and at most how much.
    private static readonly (string Resource, long Max)[] WholeNodeResources =
    [
        ("cpu", long.MaxValue), ("memory", long.MaxValue), ("ephemeral-storage", long.MaxValue),
        (PodDemand.Pods, Offer.PodsMax - 1), (NodeTable.DynamicPortsName, 100),
    ];

    private readonly ClusterState _state;
    private readonly ILookup<PodQueue, ScheduledFramework> _candidates;
    private readonly List<Placement> _placed = [];
    private readonly int _unitsEach;
    private readonly bool _isRevocable;

    public OfferRound(ClusterState state, IEnumerable<ScheduledFramework> frameworks, bool isRevocable = false)
    {
        _state = state;
        _isRevocable = isRevocable;
        _candidates = frameworks
            .Where(one => one.WantedCount > 0 && state.CanTry(UnitOf(one), state.Queues.Of(one.Name.Namespace!)))
            .ToLookup(one => state.Queues.Of(one.Name.Namespace!));
        _unitsEach = Math.Max(1, UnitsMax / Math.Max(1, _candidates.Sum(queue => queue.Count())));
    }

    /// <summary>Appends the tasks of a queue's frameworks to its pending pods, smallest dominant share first.</summary>
    public QueueBacklog Extend(PodQueue queue, QueueBacklog pods)
    {
        if (!_candidates.Contains(queue)) return pods;
        var tree = _state.Queues.Tree;
        var turns = _candidates[queue].SelectMany(framework =>
        {
            var share = tree.DominantShareOf(framework.Used);
            var step = framework.IsWholeNode
                ? 1.0 / Math.Max(1, _state.Nodes.NodeCount) : tree.DominantShareOf(UnitOf(framework).Requests);
            return Enumerable.Range(0, Math.Min(_unitsEach, framework.WantedCount))
                .Select(index => (Framework: framework, Share: share + (index * step)));
        }).OrderBy(turn => turn.Share).Select(turn => turn.Framework).ToList();
        return pods with
        {
            Pods = pods.Pods.AddRange(turns.Select(UnitOf)),
            OnPlaced = (index, row, gpus) =>
            {
                if (index >= pods.Pods.Length) OnPlaced(turns[index - pods.Pods.Length], pods.Queue, row, gpus);
            },
        };
    }

    /// <summary>Places one task on a row that has capacity for it.</summary>
    public void PlaceOn(ScheduledFramework framework, QueueNode queue, int row, GpuSet gpus)
    {
        _state.Queues.Tree.Allocate(queue, UnitOf(framework).Requests);
        OnPlaced(framework, queue, row, UnitOf(framework).Assign(_state.Nodes, row, gpus));
    }

    /// <summary>Replaces the round's placements with offers.</summary>
    public void Finish()
    {
        var nodes = _state.Nodes;
        var version = _state.Nodes.AvailabilityVersion;
        foreach (var (_, queue, unit, row, gpus, rest) in _placed)
        {
            unit.Unassign(nodes, row, gpus);
            nodes.Release(row, rest);
            _state.Queues.Tree.Release(queue, unit.Requests.AddRange(rest));
        }

        nodes.AvailabilityVersion = version;

        // Fair turns scatter each framework over many nodes. Placements of one class are interchangeable, so deal them
        // out again node by node, which yields far fewer offers.
        var dealt = _placed.GroupBy(one => (one.Unit, one.Framework.IsWholeNode)).SelectMany(alike =>
            alike.Key.IsWholeNode ? alike
                : alike.GroupBy(one => one.Framework).SelectMany(own => own).Zip(alike.OrderBy(one => one.Row),
                    (owner, place) => place with { Framework = owner.Framework }));
        foreach (var onNode in dealt.GroupBy(one => (one.Framework, one.Row)))
        {
            foreach (var together in onNode.Chunk(Offer.PodsMax)) Make(together);
        }
    }

    private PodClass UnitOf(ScheduledFramework framework) => _isRevocable ? framework.RevocableUnit : framework.Unit;

    // A whole node is allocated at once, so that the next turn is based on the true shares.
    private void OnPlaced(ScheduledFramework framework, QueueNode queue, int row, GpuSet gpus)
    {
        var rest = framework.IsWholeNode ? RestOf(queue, row) : [];
        _placed.Add(new(framework, queue, UnitOf(framework), row, gpus, rest));
        if (rest.IsEmpty) return;
        _state.Nodes.Allocate(row, rest);
        _state.Queues.Tree.Allocate(queue, rest);
    }

    private ImmutableArray<ResourceAmount> RestOf(QueueNode queue, int row) =>
    [
        .. from one in WholeNodeResources
           let regular = _state.Nodes.ResourceId(one.Resource)
           let resource = _isRevocable ? _state.Nodes.RevocableOf(regular) : regular
           let free = Math.Clamp(_state.Nodes.FreeOf(row, resource), 0, one.Max)
           let excess = _state.Queues.Tree.ExcessOf(queue, [new(resource, free)]).Select(over => over.Amount)
           select new ResourceAmount(resource, (long)Int128.Max(0, free - excess.Append(0).Max())),
    ];

    private void Make(Placement[] together)
    {
        var nodes = _state.Nodes;
        var framework = together[0].Framework;
        var totals = together.SelectMany(one => one.Unit.Requests.Concat(one.Extra))
            .AggregateBy(request => request.Resource, 0L, (sum, request) => sum + request.Amount).ToDictionary();
        var pods = nodes.ResourceId(PodDemand.Pods);
        var nodeName = nodes.AttributesOf(together[0].Row)!.Name;
        totals[pods] = Math.Min(totals[pods], Offer.PodsMax);
        var portCount = (int)totals.GetValueOrDefault(nodes.ResourceId(NodeTable.DynamicPortsName));
        var offer = new HeldOffer(framework, _state.Offers.NewName(framework), nodeName,
            [.. totals.Where(total => total.Value > 0).Select(total => new ResourceAmount(total.Key, total.Value))])
        {
            Count = (int)totals[pods],
            IsRevocable = _isRevocable,
            Ports = FreePorts.On(_state, nodeName, portCount),
            Gpus = new(together.Aggregate(0UL, (bits, one) => bits | one.Gpus.Bits)),
        };
        _state.Offers.Hold(offer);
        _state.Offers.Unpublished.Add(offer);
    }

    /// <param name="Extra">For a whole node, the resources in addition to those of the class.</param>
    private sealed record Placement(ScheduledFramework Framework, QueueNode Queue, PodClass Unit, int Row, GpuSet Gpus,
        ImmutableArray<ResourceAmount> Extra);
}
