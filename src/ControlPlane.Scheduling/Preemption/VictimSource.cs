using System.Collections.Immutable;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Preemption;
using ControlPlane.Placement.Queues;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;

namespace ControlPlane.Scheduling.Preemption;

/// <summary>Presents the scheduler's pods, offers and disruption budgets to one victim search.</summary>
internal sealed class VictimSource : IVictimSource
{
    private readonly ClusterState _state;
    private readonly PreemptingPod _preemptor;
    private readonly PreemptionPass _pass;
    private readonly Dictionary<PodDisruptionBudget, int> _disruptionsLeft = new(ReferenceEqualityComparer.Instance);

    public VictimSource(ClusterState state, PreemptingPod preemptor, PreemptionPass pass)
    {
        _state = state;
        _preemptor = preemptor;
        _pass = pass;
        Groups = new(preemptor, pod => state.Budgets.Of(pod.Pod.As<Pod>()).Any());
    }

    public GroupVictims Groups { get; }

    /// <summary>Whether offers can be rescinded. Frameworks would otherwise take them from each other.</summary>
    public bool IncludesOffers { get; init; }

    public void AddHoldersOn(int row, List<VictimCandidate> holders)
    {
        var name = _state.Nodes.AttributesOf(row)!.Name;
        foreach (var pod in _state.PodsOn(name))
        {
            if (HolderOf(pod, row) is { } holder) holders.Add(holder);
        }

        if (_state.Offers.All.Count > 0) holders.AddRange(HoldersOf(_state.Offers.On(name)));
    }

    public IEnumerable<VictimCandidate> HoldersIn(QueueNode queue) =>
        _state.Queues.All.Where(one => queue.Contains(one.Node)).SelectMany(one => one.Assigned)
            .Where(pod => !_state.IsStranded(pod))
            .Select(pod => HolderOf(pod, _state.Nodes.RowOf(pod.NodeName!))).OfType<VictimCandidate>()
            .Concat(HoldersOf(_state.Offers.All.Where(offer => queue.Contains(_state.Offers.QueueOf(offer)))));

    public IEnumerable<ImmutableArray<ResourceAmount>> StrandedIn(QueueNode queue) => _state.Terminating
        .Where(pod => queue.Contains(pod.Queue.Node) && _state.IsStranded(pod)).Select(pod => pod.Class.Requests);

    public bool BudgetsAllow(IReadOnlyList<VictimCandidate> chosen, VictimCandidate candidate) =>
        FindBudget(chosen, candidate) is null;

    /// <summary>Returns a budget that forbids preempting a pod and its group after those chosen, or null.</summary>
    public PodDisruptionBudget? FindBudget(IReadOnlyList<VictimCandidate> chosen, VictimCandidate candidate)
    {
        if (!HasBudget(candidate)) return null;
        var all = chosen.Where(one => one.Kind == HolderKind.Running)
            .SelectMany(one => GroupVictims.With((ScheduledPod)one.Holder)).ToHashSet();
        foreach (var pod in GroupVictims.With((ScheduledPod)candidate.Holder))
        {
            if (!all.Add(pod)) continue;
            foreach (var budget in _state.Budgets.Of(pod.Pod.As<Pod>()))
            {
                if (all.Count(victim => Covers(budget, victim)) > DisruptionsLeftIn(budget)) return budget;
            }
        }

        return null;
    }

    /// <summary>Returns whether a disruption budget covers a running pod or its group.</summary>
    private bool HasBudget(VictimCandidate candidate) =>
        candidate is { Kind: HolderKind.Running, Holder: ScheduledPod pod }
        && (GroupVictims.Has(pod) ? Groups.HaveBudget(pod) : _state.Budgets.Of(pod.Pod.As<Pod>()).Any());

    private static bool Covers(PodDisruptionBudget budget, ScheduledPod pod) =>
        budget.Metadata.Namespace == pod.Pod.Namespace && budget.Covers(pod.Pod.As<Pod>().Metadata.Labels);

    // The status may not reflect the latest victims yet.
    private int DisruptionsLeftIn(PodDisruptionBudget budget)
    {
        if (budget.Status.ObservedGeneration < budget.Metadata.Generation) return 0;
        if (_disruptionsLeft.TryGetValue(budget, out var known)) return known;
        var victimCount = _state.Terminating.Count(pod => pod.IsVictim && Covers(budget, pod));
        return _disruptionsLeft[budget] = budget.Status.DisruptionsAllowed - victimCount;
    }

    private VictimCandidate? HolderOf(ScheduledPod pod, int row)
    {
        if (KindOf(pod) is not { } kind) return null;
        return new(pod, kind, row, pod.Class.Requests, pod.Queue.Node, pod.Priority)
        {
            Age = -pod.AssignedAt,
            IsCritical = pod.IsCritical,
            Gpus = pod.Gpus,
            Sets = pod.Class.Affinity.Sets,
            CompanionCount = GroupVictims.Has(pod) ? pod.Gang!.DisruptedWith!.AssignedCount - 1 : 0,
            UnitSize = _preemptor.IsService ? 1 : GangTurns.UnitSizeOf(_state, pod),
            KeepsTurn = !_preemptor.IsService && TimeLimits.IsWithinMaximum(pod, _state.Usage.Now),
            Loss = kind > HolderKind.Nomination ? LossOf(pod) : VictimLoss.Replaced,
            App = kind > HolderKind.Nomination ? _pass.Apps.Of(pod) : null,
        };
    }

    private static VictimLoss LossOf(ScheduledPod pod)
    {
        if (pod.Queue.HasDependents(pod)) return VictimLoss.WithDependents;
        return pod.HasController ? VictimLoss.Replaced : VictimLoss.Final;
    }

    private HolderKind? KindOf(ScheduledPod pod)
    {
        if (_preemptor.Class.IsRevocable && !pod.Class.IsRevocable) return null;
        if (pod.Phase == SchedulingPhase.Nominated)
        {
            var kind = PodHold.KindOf(pod);
            var isKept = kind == HolderKind.Nomination && (pod.Class.IsRevocable || _pass.Nominated.Contains(pod));
            return isKept ? null : kind;
        }

        if (pod.Phase != SchedulingPhase.Bound) return null;
        if (pod.IsTerminating) return HolderKind.Terminating;
        if (pod.IsVacated) return HolderKind.Nomination;
        if (!Groups.MayPreempt(pod)) return null;
        return pod.Class.IsRevocable ? HolderKind.Revocable : HolderKind.Running;
    }

    // An offer that was answered may be turning into pods. Any pod of a queue precedes that queue's offers.
    private IEnumerable<VictimCandidate> HoldersOf(IEnumerable<HeldOffer> offers) =>
        from offer in offers
        where IncludesOffers && offer.End is (null or OfferEnd.Rescinded)
        select new VictimCandidate(offer, offer.End is null ? HolderKind.Offer : HolderKind.Terminating,
            _state.Nodes.RowOf(offer.NodeName), offer.Requests, _state.Offers.QueueOf(offer), int.MinValue)
        {
            Gpus = offer.Gpus,
        };
}
