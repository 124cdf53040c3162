using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Packing;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.Constraints;

namespace ControlPlane.Scheduling.State;

/// <summary>
/// The scheduler's cache: nodes in columnar form, and one record for each pod that is pending or holds resources. Not
/// thread-safe.
/// </summary>
internal sealed partial class ClusterState
{
    public const string SchedulerName = "default-scheduler";

    // The number of unused pod selections to tolerate. Each Deployment rollout can leave one behind, and pruning them
    // requires a scan of all pods.
    private const int SpareSelectionsMax = 1_000;

    private readonly PodClasses _classes;
    private readonly NodePacking _packing;
    private readonly NotRunningPods _notRunning;
    private long _version;
    private long _holdersVersion;
    private int _selectionsMax = SpareSelectionsMax;

    // All tracked pods by UID. The other collections index the pods on a node (which may not be known yet) and those
    // whose binding is in flight. Pending pods are held by their queues.
    private readonly Dictionary<string, ScheduledPod> _pods = [];
    private readonly Dictionary<string, HashSet<ScheduledPod>> _podsOn = [];
    private readonly HashSet<ScheduledPod> _inFlight = [];
    private readonly PodsByLabel _podsByLabel;
    private long _lastArrival;

    // The version of Volumes at which the pods' volume constraints were last updated.
    private long _volumesVersion;

    /// <param name="claims">The source of volume constraints, or null if no pod has claims.</param>
    public ClusterState(VolumeConstraints? claims = null)
    {
        Volumes = claims;
        _classes = new(Nodes, claims);
        _podsByLabel = new(_pods.Values);
        Gangs = new(Nodes);
        GangFailures = new(this);
        Queues = new(Nodes);
        _classes.AffinityTerms.IsExempt = Queues.HasGuaranteeAgainst;
        Frameworks = new(Nodes);
        Offers = new(Nodes, Queues, Frameworks);
        Nominations = new(this);
        Revocable = new(this);
        StoredUsage = new(this);
        _packing = new(Nodes);
        Placer = new(this, _packing);
        Promotion = new(this, Placer);
        Replacements = new(this);
        _notRunning = new(Queues);
        Vacated = new(this);
    }

    public NodeTable Nodes { get; } = new();

    /// <summary>A test hook, called with each pod that enters a round, for fault injection.</summary>
    public Action<ScheduledPod>? OnCandidate { get; init; }

    /// <summary>The monotonic time of the last changes, for timeouts.</summary>
    public TimeSpan Uptime { get; set; }

    public VolumeConstraints? Volumes { get; }

    public QueueMap Queues { get; }

    /// <summary>Incremented on every change that can affect the status of a queue or a framework.</summary>
    public long Version => _version + Offers.Version;

    /// <summary>Differs after every change that can let a failed victim search succeed.</summary>
    public object SearchVersion => (Checkpoint, Nodes.CapacityVersion, Budgets.Version, Offers.Version, Queues.Tree,
        GangTurns.PeriodOf(this));

    /// <summary>The versions that <see cref="Trial"/> resets.</summary>
    public (long Availability, long Holders) Checkpoint
    {
        get => (Nodes.AvailabilityVersion, _holdersVersion);
        set
        {
            Nodes.AvailabilityVersion = value.Availability;
            _holdersVersion = value.Holders;
        }
    }

    public SearchLog Searches { get; } = new();

    public BudgetMap Budgets { get; } = new();

    /// <summary>The highest <see cref="ScheduledPod.AssignedAt"/> so far.</summary>
    public long LastAssignedAt => _lastArrival;

    public RevocablePool Revocable { get; }

    public BorrowerPromotion Promotion { get; }

    public RoundPlacer Placer { get; }

    public ServiceReplacements Replacements { get; }

    public PoolHistory History { get; } = new();

    public UsageClock Usage { get; } = new();

    public StoredUsage StoredUsage { get; }

    /// <summary>The frameworks whose unmet demand counts in their queues.</summary>
    public IEnumerable<ScheduledFramework> Demanding => Frameworks.All.Where(framework => framework.DemandCount > 0);

    public GangMap Gangs { get; }

    public GangFailures GangFailures { get; }

    public FrameworkMap Frameworks { get; }

    public OfferMap Offers { get; }

    /// <summary>The terminating pods that still hold resources on a node.</summary>
    public IReadOnlyCollection<ScheduledPod> Terminating => _notRunning.Terminating;

    /// <summary>The pending pods, queue by queue, in scheduling order.</summary>
    public IEnumerable<ScheduledPod> Waiting => Queues.All.SelectMany(queue => queue.Waiting);

    public int WaitingCount => Queues.All.Sum(queue => queue.Waiting.Count);

    /// <summary>Returns a pod that is pending or holds resources, or null.</summary>
    public ScheduledPod? Find(string uid) => _pods.GetValueOrDefault(uid);

    /// <summary>Returns the pods in the given phase whose binding is in flight.</summary>
    public List<ScheduledPod> InFlight(SchedulingPhase phase) => [.. _inFlight.Where(pod => pod.Phase == phase)];

    /// <summary>Applies a change to any kind that the scheduling loop watches.</summary>
    public void Apply(ClusterChange change)
    {
        _version++;
        var kind = change.Latest.Resource.Kind;
        if (kind == Node.Resource.Kind) ApplyNode(change);
        else if (kind == Pod.Resource.Kind) ApplyPod(change);
        else if (kind == Queue.Resource.Kind) ApplyQueue(change);
        else if (kind == Framework.Resource.Kind) Frameworks.Apply(change);
        else if (kind == Offer.Resource.Kind) Offers.Apply(change);
        else if (kind == PodDisruptionBudget.Resource.Kind) Budgets.Apply(change);
        else if (kind == PodGroup.Resource.Kind || kind == CompositePodGroup.Resource.Kind) ApplyGroup(change);
        else if (kind == Namespace.Resource.Kind)
        {
            Queues.Apply(change);
            _classes.AffinityTerms.Apply(change);
        }
        else
        {
            Volumes?.Invalidate();
        }
    }

    /// <summary>Returns the queue whose guarantee a pending pod can enforce against borrowers, or null.</summary>
    public QueueNode? GuaranteeOf(ScheduledPod pod) => Queues.Tree.FindGuarantee(pod.Queue.Node, pod.Class.Requests);

    /// <summary>
    /// Recomputes the state that depends on queues, namespaces, claims and inter-pod affinity. Call once after a batch
    /// of changes.
    /// </summary>
    public void Refresh()
    {
        Queues.Refresh(_pods.Values);
        _notRunning.Refresh();
        Vacated.Refresh();
        GangFailures.Refresh();
        Frameworks.Refresh();
        Offers.Refresh();
        Nominations.Refresh();
        RefreshClasses();
        if (Volumes is null || Volumes.Version == _volumesVersion) return;
        _volumesVersion = Volumes.Version;
        foreach (var waiting in Waiting) UpdateVolumeConstraints(waiting);
    }

    /// <summary>
    /// Chooses nodes for pending pods and assumes the placements until <see cref="FinishBinding"/> or the watch reports
    /// the result. Also makes offers, which it adds to <see cref="OfferMap.Unpublished"/>.
    /// </summary>
    /// <returns>The pods that were placed, or null if no pod or framework could be tried.</returns>
    public List<ScheduledPod>? Place(int placementsMax) => Placer.Place(placementsMax);

    /// <summary>Records the node on which a round has allocated a pod's resources.</summary>
    public void Assume(ScheduledPod pod, int row)
    {
        PlacementCount++;
        // A borrower takes nothing that a pod could reserve.
        if (!pod.Class.IsRevocable) pod.Queue.LastPlacement = new(PlacementCount, pod, row);
        Move(pod, SchedulingPhase.Assumed, Nodes.AttributesOf(row)!.Name, isAllocated: true);
    }

    /// <summary>The number of pods that rounds have placed.</summary>
    public long PlacementCount { get; private set; }

    /// <summary>Returns false if such a pod is known to fit no node, or would exceed its queue's limit.</summary>
    public bool CanTry(PodClass wanted, PodQueue queue) => !wanted.IsKnownUnschedulable(Nodes)
        && queue.Node is { } node && Queues.Tree.FindExceededLimit(node, wanted.Requests) is null;

    /// <summary>Returns the pods that hold resources on a node.</summary>
    public IReadOnlyCollection<ScheduledPod> PodsOn(string nodeName) => _podsOn.GetValueOrDefault(nodeName) ?? [];

    /// <summary>Returns whether a pod's node is lost, so that the pod would not exit if it were deleted.</summary>
    public bool IsStranded(ScheduledPod pod) => Nodes.RowOf(pod.NodeName!) is var row
        && (row == BestFit.None || NodeConverter.IsLost(Nodes.AttributesOf(row)!));

    /// <summary>Records that a search has found another reason why a pod is pending.</summary>
    public void OnObstacleChanged() => _version++;

    /// <summary>Marks or unmarks a pod as a preemption victim.</summary>
    public void SetVictim(ScheduledPod pod, bool isVictim)
    {
        pod.IsVictim = isVictim;
        UpdateNotRunning(pod);
    }

    /// <summary>Removes a pod's record, and frees its resources.</summary>
    public void Untrack(ScheduledPod pod)
    {
        Move(pod, SchedulingPhase.Untracked, null);
        Gangs.Trim(pod.Gang);
    }

    /// <summary>Charges a bound borrower to its node's regular capacity from now on.</summary>
    public void PromoteBorrower(ScheduledPod pod)
    {
        pod.IsPromotedBorrower = true;
        _version++;
        _holdersVersion++;
        Reclassify(pod);
    }

    /// <summary>Applies the result of a binding write, unless the watch reported it first.</summary>
    /// <param name="next">
    /// <see cref="SchedulingPhase.Waiting"/> if the binding was rejected, which frees its resources. In other phases
    /// the resources stay allocated, because the binding may have been stored.
    /// </param>
    public void FinishBinding(ScheduledPod pod, SchedulingPhase next)
    {
        if (!_inFlight.Contains(pod)) return;
        Move(pod, next, next == SchedulingPhase.Waiting ? null : pod.NodeName);
        // Its claims may have been assigned a node while the binding was in flight.
        if (next == SchedulingPhase.Waiting) UpdateVolumeConstraints(pod);
    }

    /// <summary>Resolves a conflicting binding from the pod's current state on the server.</summary>
    /// <param name="current">The pod as read after the binding was rejected, or null if it was deleted.</param>
    public void ResolveConflict(ScheduledPod pod, ResourceObject? current)
    {
        if (pod.Phase != SchedulingPhase.Conflicted) return;
        if (current is null || current.Uid != pod.Pod.Uid) Move(pod, SchedulingPhase.Untracked, null);
        else UpsertPod(current, isLiveRead: true);
    }

    /// <inheritdoc cref="Round.Preview"/>
    public int Preview(PodClass wanted) => Round.Preview(Nodes, wanted, _packing);

    public PodClass ClassOf(Pod pod)
    {
        var regular = _classes.Of(pod, Gangs.Of(pod));
        return Reclaiming.IsRevocable(pod) ? regular.AsRevocable(Nodes) : regular;
    }

    private void ApplyQueue(ClusterChange change)
    {
        Queues.Apply(change);
        StoredUsage.Observe(change.Latest);
        History.Observe(change);
    }

    private void ApplyGroup(ClusterChange change)
    {
        if (change.New?.Uid == change.Old?.Uid)
        {
            Gangs.Apply(change);
            return;
        }

        // The group tree changes. Pods can be created before their group or outlive it.
        var gang = Gangs.Of(change.Latest.Key);
        var top = gang.SelfAndAncestors.Last();
        foreach (var pod in InFlight(SchedulingPhase.Nominated))
        {
            if (pod.Gang?.SelfAndAncestors.Last() == top) Release(pod);
        }

        var affected = (top.IsInCycle ? top : gang).Pods.ToList();
        Gangs.Apply(change);
        foreach (var pod in affected) Reclassify(pod);
    }

    private void ApplyNode(ClusterChange change)
    {
        var name = change.Latest.Name;
        var pods = _podsOn.GetValueOrDefault(name) ?? [];
        if (change.IsDeleted)
        {
            if (Nodes.RowOf(name) is var old and not BestFit.None)
            {
                foreach (var pod in pods) pod.Deallocate(Nodes, old);
            }

            Nominations.RemoveOn(name);
            Revocable.SetReport(name, null);
            Nodes.Remove(name);
            return;
        }

        var node = change.Latest.As<Node>();
        var isNew = Nodes.RowOf(name) == BestFit.None;
        var row = Nodes.Set(NodeConverter.FactsOf(node), NodeConverter.AllocatableOf(node, Nodes));
        Revocable.SetReport(name, RevocableCapacity.Of(node));
        if (!isNew) return;
        foreach (var pod in pods) pod.Allocate(Nodes, row);
        foreach (var offer in Offers.On(name)) Offers.Allocate(offer);
    }

    private void ApplyPod(ClusterChange change)
    {
        var item = change.Latest;
        // A pod that was deleted and recreated between two observations is a different pod.
        if (change.Old is { } old && old.Uid != item.Uid) OnDeleted(old);
        if (change.IsDeleted) OnDeleted(item);
        else UpsertPod(item, isLiveRead: false);
    }

    private void OnDeleted(ResourceObject item)
    {
        if (_pods.GetValueOrDefault(item.Uid) is { Gang: not null } member)
        {
            GangFailures.Observe(member, item.As<Pod>(), isGone: true);
        }

        Forget(item.Uid);
    }

    /// <param name="isLiveRead">
    /// Whether the pod was read after its binding was rejected. A watch event can predate the binding, so an unbound
    /// pod in one proves nothing.
    /// </param>
    private void UpsertPod(ResourceObject item, bool isLiveRead)
    {
        var view = item.As<Pod>();
        var pod = _pods.GetValueOrDefault(item.Uid);
        if (item.ResourceVersion < pod?.Pod.ResourceVersion) return;
        GangFailures.Observe(pod, view, isGone: false);
        if (view.IsFinished)
        {
            if (view.IsBound) Gangs.OnPodFinished(view);
            Forget(item.Uid);
        }
        else if (view.IsBound)
        {
            pod ??= New(item, view);
            UpdateAssignedPod(pod, item);
            // Another leader may have bound it, to the other kind of capacity.
            if (Reclaiming.IsRevocable(view) != (pod.Class.IsRevocable || pod.IsPromotedBorrower)) Reclassify(pod);
            Move(pod, SchedulingPhase.Bound, view.Spec.NodeName);
            if (view.Metadata.IsBeingDeleted) Replacements.OnLeaving(pod);
        }
        else if (pod?.NodeName is not null && !isLiveRead
            && (pod.Phase != SchedulingPhase.Nominated || IsSchedulable(view)))
        {
            // Its binding is in flight. The watch or the response will report the result.
            UpdateAssignedPod(pod, item);
        }
        else if (!IsSchedulable(view))
        {
            Forget(item.Uid);
        }
        else
        {
            // Remove and re-add the pod, because its position in the queue may change.
            if (pod is not null)
            {
                Move(pod, SchedulingPhase.Untracked, null);
                pod.Update(item, ClassOf(view));
            }

            Move(pod ?? New(item, view), SchedulingPhase.Waiting, null);
        }
    }

    /// <summary>Applies the new state of a pod that has a node.</summary>
    private void UpdateAssignedPod(ScheduledPod pod, ResourceObject item)
    {
        var before = pod.Pod.As<Pod>().Metadata;
        var now = item.As<Pod>().Metadata;
        _podsByLabel.Remove(pod);
        pod.Update(item);
        if (pod.Phase != SchedulingPhase.Untracked) _podsByLabel.Add(pod);
        UpdateNotRunning(pod);
        // The spec has changed, by a resize or by the binding's ports, or the binding has placed its volumes.
        var hasPlacedVolumes = pod.Class.Affinity.Storage is not null && item.As<Pod>().IsBound;
        if (before.Generation != now.Generation || !pod.NewPorts.IsEmpty || hasPlacedVolumes) Reclassify(pod);
        // Label changes and termination both affect which selections match the pod.
        if (_classes.AffinityTerms.Count == 0) return;
        if (before.IsBeingDeleted != now.IsBeingDeleted || !(before.Labels ?? []).SequenceEqual(now.Labels ?? []))
        {
            Reclassify(pod);
        }
    }

    private void UpdateNotRunning(ScheduledPod pod)
    {
        if (_notRunning.Update(pod)) _holdersVersion++;
    }

    private ScheduledPod New(ResourceObject item, Pod view)
    {
        var wanted = ClassOf(view);
        wanted.RecordArrival(Nodes, _packing);
        var pod = new ScheduledPod(item, wanted) { Queue = Queues.Of(item.Namespace!), Gang = Gangs.Of(view) };
        if (!view.IsBound) Replacements.OnArrival(pod);
        Vacated.OnArrival(pod);
        return pod;
    }

    private static bool IsSchedulable(Pod pod) => !pod.Metadata.IsBeingDeleted && pod.Spec.SchedulingGates.IsEmpty
        && (pod.Spec.SchedulerName ?? SchedulerName) == SchedulerName;

    private void Forget(string uid)
    {
        if (!_pods.TryGetValue(uid, out var pod)) return;
        Replacements.OnLeaving(pod);
        if (!Vacated.TryKeep(pod)) Untrack(pod);
    }

    /// <summary>
    /// Performs every phase transition, and updates the indexes and the usage of the pod's node and queue.
    /// </summary>
    /// <param name="isAllocated">Whether the round has already allocated the resources.</param>
    private void Move(ScheduledPod pod, SchedulingPhase next, string? nodeName, bool isAllocated = false)
    {
        var before = pod.NodeName;
        _version++;
        Revocable.OnPodChanged(before);
        Revocable.OnPodChanged(nodeName);
        // A pending pod always tries regular capacity first.
        if (next == SchedulingPhase.Waiting && pod.Class.Regular is { } regular) Reallocate(pod, regular);
        if (pod.Phase == SchedulingPhase.Waiting) pod.Queue.Remove(pod);
        if (before is null && nodeName is not null) pod.StampAssignment(ref _lastArrival);
        if (next == SchedulingPhase.Assumed) pod.AssumedVersion = Version;
        var phase = pod.Phase;
        pod.MoveTo(next, nodeName);
        if (next == SchedulingPhase.Bound || (before is not null && nodeName is null))
        {
            Volumes?.SetNode(pod.Pod.As<Pod>(), nodeName);
        }

        Frameworks.Count(pod);
        pod.Gang?.OnPhaseChanged(pod, phase, next);
        if (next == SchedulingPhase.Waiting) pod.Queue.Add(pod);
        if (next == SchedulingPhase.Untracked) _pods.Remove(pod.Pod.Uid);
        else _pods[pod.Pod.Uid] = pod;
        if (next == SchedulingPhase.Untracked) _podsByLabel.Remove(pod);
        else if (phase == SchedulingPhase.Untracked) _podsByLabel.Add(pod);
        var isStable = next is SchedulingPhase.Untracked or SchedulingPhase.Waiting or SchedulingPhase.Bound;
        if (isStable) _inFlight.Remove(pod);
        else _inFlight.Add(pod);
        if (next != phase && (nodeName ?? before) is not null) _holdersVersion++;
        UpdateNotRunning(pod);
        if (nodeName == before) return;

        if (before is not null)
        {
            _podsOn[before].Remove(pod);
            if (_podsOn[before].Count == 0) _podsOn.Remove(before);
            pod.Queue.RemoveAssigned(pod);
            if (Nodes.RowOf(before) is var old and not BestFit.None) pod.Deallocate(Nodes, old);
            pod.Gpus = default;
            if (pod.Queue.Node is { } queue) Queues.Tree.Release(queue, pod.Class.Requests);
        }

        if (nodeName is null) return;
        if (!_podsOn.TryGetValue(nodeName, out var pods)) _podsOn.Add(nodeName, pods = []);
        pods.Add(pod);
        pod.Queue.AddAssigned(pod);
        if (isAllocated) return;
        if (Nodes.RowOf(nodeName) is var row and not BestFit.None) pod.Allocate(Nodes, row);
        if (pod.Queue.Node is { } queueNode) Queues.Tree.Allocate(queueNode, pod.Class.Requests);
    }
}
