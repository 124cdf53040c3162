using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Workloads;
using ControlPlane.Api.Views;
using ControlPlane.Placement.Affinity;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Scheduling.State;

/// <summary>The pods of one PodGroup, or all pods under one CompositePodGroup.</summary>
/// <param name="key">The group's kind and name.</param>
internal sealed class Gang(ResourceKey key)
{
    private readonly List<Gang> _children = [];
    private readonly SortedSet<ScheduledPod> _waiting = new(ScheduledPod.QueueOrder);
    private readonly HashSet<ScheduledPod> _assigned = [];
    private readonly HashSet<string> _succeededUids = [];
    private (long Capacity, object Queues) _unschedulableAt;
    private (long Capacity, int WaitingCount, bool IsTooLarge)? _size;
    private bool _endsTogether;
    private bool _isRestarting;
    private int _minCount = int.MaxValue;
    private int _heldCount;

    // As its Job has recorded it in a pending pod. A new leader cannot count the succeeded pods that were deleted.
    private int _recordedSuccessCount;

    public ResourceKey Key => key;

    public string Name => key.Name;

    /// <summary>Whether its members are groups rather than pods.</summary>
    public bool IsComposite { get; } = key.Resource.Kind == CompositePodGroup.Resource.Kind;

    /// <summary>The noun for its members in messages.</summary>
    public string Members => IsComposite ? "groups" : "pods";

    /// <summary>The name of its parent CompositePodGroup, or null.</summary>
    public string? ParentName { get; private set; }

    /// <summary>The parent gang. Null if it has none or if <see cref="IsInCycle"/>.</summary>
    public Gang? Parent { get; private set; }

    /// <summary>Whether its parent is also its descendant. If so, its pods stay pending.</summary>
    public bool IsInCycle => ParentName is not null && Parent is null;

    /// <summary>This gang and its ancestors, from the bottom up.</summary>
    public IEnumerable<Gang> SelfAndAncestors
    {
        get
        {
            for (var gang = this; gang is not null; gang = gang.Parent) yield return gang;
        }
    }

    /// <summary>Whether it is nested deeper than allowed, in which case it does not start as a gang.</summary>
    public bool IsTooDeep => SelfAndAncestors.Skip(Workload.LevelsMax).Any();

    /// <summary>
    /// The highest gang, from this one up, that has not started. Null if its pods are placed individually.
    /// </summary>
    public Gang? StartsWith => SelfAndAncestors.LastOrDefault(gang => !gang.HasStarted);

    /// <summary>
    /// The highest gang, from this one up, that is disrupted as a whole. Null if its pods are preempted individually.
    /// </summary>
    public Gang? DisruptedWith => SelfAndAncestors.LastOrDefault(gang => gang._endsTogether);

    /// <summary>The group object, or null if it does not exist.</summary>
    public ResourceObject? Group { get; private set; }

    /// <summary>The rule that confines its pods to one topology domain, or null.</summary>
    public ColocationRule? Together { get; private set; }

    /// <summary>The number of members that must start together. Those that succeeded do not start again.</summary>
    public int MinCount => _isRestarting ? Math.Max(1, _minCount - SucceededCount) : _minCount;

    /// <summary>Whether any of its pods has a node, and is not terminating.</summary>
    public bool IsRunning => _assigned.Any(pod => !pod.IsTerminating);

    /// <summary>Whether it runs with fewer members than it needs.</summary>
    public bool IsPartial => Group is not null && IsRunning && RunningCount + SucceededCount < _minCount;

    /// <summary>This gang and its descendants.</summary>
    public IEnumerable<Gang> SelfAndDescendants => _children.SelectMany(part => part.SelfAndDescendants).Prepend(this);

    /// <summary>
    /// Whether members are placed individually, because enough of them have been scheduled together or only one is
    /// required.
    /// </summary>
    public bool HasStarted => (WasScheduled && !_isRestarting) || (MinCount == 1 && !IsInCycle);

    /// <summary>
    /// Whether enough pods have been scheduled together. Any pod that is or was bound proves this, because none is
    /// bound earlier.
    /// </summary>
    public bool WasScheduled { get; private set; }

    /// <summary>Whether the group's status already records that it was scheduled.</summary>
    public bool IsReported { get; set; }

    /// <summary>The gang's pods that have a node, excluding those that are only nominated.</summary>
    public IReadOnlyCollection<ScheduledPod> Assigned => _assigned;

    public int AssignedCount => _assigned.Count;

    /// <summary>The pods that are pending or have a node.</summary>
    public IEnumerable<ScheduledPod> Pods => _waiting.Concat(_assigned);

    /// <summary>The first pending pod, or null.</summary>
    public ScheduledPod? First => _waiting.Min;

    /// <summary>The nominated pods, which hold capacity until the whole gang fits.</summary>
    public List<ScheduledPod> Held { get; } = [];

    /// <summary>Whether no pod has left <see cref="Held"/> since the last one was added.</summary>
    public bool IsFullyHeld => Held.Count == _heldCount && (IsComposite || Held.Count >= MinCount);

    /// <summary>The sequence number of its last reservation, or 0 if it has had none.</summary>
    public long LastReservation { get; set; }

    /// <summary>The number of pending pods, or of child groups with enough pending pods.</summary>
    public int WaitingMemberCount => IsComposite ? _children.Count(part => part.HasEnough) : _waiting.Count;

    /// <summary>
    /// Whether it is the top gang that has not started, holds no capacity and has all required members.
    /// </summary>
    public bool IsReady => !HasStarted && Held.Count == 0 && StartsWith == this && HasEnough;

    public bool IsEmpty =>
        Group is null && AssignedCount == 0 && _waiting.Count == 0 && Held.Count == 0 && _children.Count == 0;

    private int RunningCount =>
        IsComposite ? _children.Count(part => part.IsRunning) : _assigned.Count(pod => !pod.IsTerminating);

    private int SucceededCount => IsComposite
        ? _children.Count(part => part.SucceededCount >= part._minCount)
        : Math.Max(_succeededUids.Count, _recordedSuccessCount);

    private bool HasEnough => !IsInCycle && !IsTooDeep && WaitingMemberCount >= MinCount;

    /// <summary>Returns the pods with which a ready gang can start.</summary>
    /// <param name="canTry">Returns false for a pod that is known not to fit.</param>
    /// <returns>Null if too few pods remain.</returns>
    public (List<ScheduledPod> Pods, GangShape Shape)? InitialPods(Predicate<ScheduledPod> canTry)
    {
        var pods = new List<ScheduledPod>();
        if (AddInitialPods(pods, canTry) is not { } shape) return null;
        // The first child to start determines the topology domains of its ancestors.
        foreach (var above in SelfAndAncestors.Skip(1)) shape = new([shape], 1, above.Together);
        return (pods, shape);
    }

    /// <summary>Applies the latest state of the group, or null if it was deleted.</summary>
    public void Apply(ResourceObject? group, NodeTable nodes)
    {
        if (group is null || group.Uid != Group?.Uid)
        {
            Together = null;
            WasScheduled = false;
            _isRestarting = false;
            if (Group is not null) ForgetSuccesses();
        }

        Group = group;
        _size = null;
        var spec = IsComposite ? group?.As<CompositePodGroup>().Spec : group?.As<PodGroup>().Spec;
        var status = IsComposite ? group?.As<CompositePodGroup>().Status : group?.As<PodGroup>().Status;
        _minCount = spec?.MinCount ?? int.MaxValue;
        ParentName = spec?.ParentCompositePodGroupName;
        _endsTogether = spec?.EndsTogether == true;
        IsReported = status?.Conditions.IsTrue(PodGroupStatus.InitiallyScheduledOf(key.Resource)) == true;
        WasScheduled |= group is not null && (IsReported || AssignedCount > 0);
        if (spec?.TopologyKey is { } label) Together ??= new(new PodSet(), nodes.TopologyOf(label), group!.Uid);
        ClearUnschedulable();
    }

    /// <summary>Moves this gang and its pods under another gang. The pods must not be nominated.</summary>
    /// <param name="parent">The new parent, or null for none.</param>
    public void MoveUnder(Gang? parent)
    {
        if (parent == Parent) return;
        foreach (var above in SelfAndAncestors.Skip(1))
        {
            foreach (var pod in _waiting) above._waiting.Remove(pod);
            above._assigned.ExceptWith(_assigned);
        }

        Parent?._children.Remove(this);
        Parent = parent;
        parent?._children.Add(this);
        foreach (var above in SelfAndAncestors.Skip(1))
        {
            foreach (var pod in _waiting) above._waiting.Add(pod);
            above._assigned.UnionWith(_assigned);
            above.WasScheduled |= WasScheduled;
        }

        ClearUnschedulable();
    }

    public void AddHeld(ScheduledPod pod)
    {
        Held.Add(pod);
        _heldCount = Held.Count;
    }

    /// <summary>Records a phase transition of one of this PodGroup's pods.</summary>
    public void OnPhaseChanged(ScheduledPod pod, SchedulingPhase before, SchedulingPhase next)
    {
        var hasNode = next is not (SchedulingPhase.Untracked or SchedulingPhase.Waiting or SchedulingPhase.Nominated);
        foreach (var gang in SelfAndAncestors)
        {
            if (before == SchedulingPhase.Waiting) gang._waiting.Remove(pod);
            if (next == SchedulingPhase.Waiting) gang._waiting.Add(pod);
            if (hasNode) gang._assigned.Add(pod);
            else gang._assigned.Remove(pod);
            if (next != SchedulingPhase.Nominated) gang.Held.Remove(pod);
            gang.WasScheduled |= gang.AssignedCount > 0;
            if (hasNode && !pod.IsTerminating) gang._isRestarting = false;
        }

        if (before != SchedulingPhase.Untracked) return;
        var recorded = JobMarkers.NumberIn(pod.Pod.As<Pod>().Metadata, JobMarkers.SucceededMembers) ?? 0;
        _recordedSuccessCount = Math.Max(_recordedSuccessCount, recorded);

        // This child may fit where its siblings did not.
        if (_waiting.Count == MinCount) Parent?.ClearUnschedulable();
    }

    /// <summary>Records that one of the gang's pods has finished on its node.</summary>
    public void OnPodFinished()
    {
        foreach (var gang in SelfAndAncestors) gang.WasScheduled = true;
    }

    /// <summary>Records that one of this PodGroup's pods has completed its work.</summary>
    public void OnPodSucceeded(string uid)
    {
        if (_succeededUids.Count < _minCount) _succeededUids.Add(uid);
    }

    /// <summary>Requires the members to start together again.</summary>
    /// <returns>False if that was already required.</returns>
    public bool Restart()
    {
        if (_isRestarting || !WasScheduled) return false;
        _isRestarting = true;
        ClearUnschedulable();
        return true;
    }

    /// <summary>Records that the gang did not fit.</summary>
    public void MarkUnschedulable(ClusterState state) =>
        _unschedulableAt = (state.Nodes.AvailabilityVersion, state.Queues.Tree);

    /// <summary>Returns whether the gang did not fit and no capacity has been freed since.</summary>
    public bool IsUnschedulable(ClusterState state) =>
        _unschedulableAt == (state.Nodes.AvailabilityVersion, state.Queues.Tree);

    /// <summary>Returns whether a ready gang would not fit the nodes even if no other pod ran.</summary>
    public bool IsTooLargeFor(NodeTable nodes)
    {
        if (!IsReady) return false;
        if (_size is var (capacity, count, known) && capacity == nodes.CapacityVersion && count == _waiting.Count)
        {
            return known;
        }

        // A rule that counts running pods can let the gang in once they have finished.
        var isTooLarge = _waiting.All(pod => pod.Class.Affinity.Rules.All(rule => rule.Pods.IsEmpty))
            && !First!.Unit.FitsEmptyNodes(nodes);
        _size = (nodes.CapacityVersion, _waiting.Count, isTooLarge);
        return isTooLarge;
    }

    /// <summary>Returns whether a queue's limit is less than the requests of the pods that it starts with.</summary>
    public bool ExceedsLimitOf(QueueNode queue)
    {
        // Adding up pods of different sizes for each pod's message would be quadratic.
        if (IsComposite || First is not { Class.Requests: var requests }) return false;
        if (!requests.SequenceEqual(_waiting.Max!.Class.Requests)) return false;
        return queue.Settings.Limit.Any(
            limit => Math.BigMul(NodeTable.AmountOf(requests, limit.Resource), MinCount) > limit.Amount);
    }

    public override string ToString() => $"{key.Resource.Kind.Kind} \"{Name}\"";

    public void ClearUnschedulable()
    {
        foreach (var gang in SelfAndAncestors) gang._unschedulableAt = default;
    }

    private void ForgetSuccesses()
    {
        _succeededUids.Clear();
        _recordedSuccessCount = 0;
    }

    private GangShape? AddInitialPods(List<ScheduledPod> pods, Predicate<ScheduledPod> canTry)
    {
        if (!HasEnough) return null;
        var before = pods.Count;
        if (IsComposite)
        {
            var parts = _children.OrderBy(part => part.Name, StringComparer.Ordinal)
                .Select(part => part.AddInitialPods(pods, canTry)).OfType<GangShape>().ToList();
            if (parts.Count >= MinCount) return new(parts, MinCount, Together);
        }
        else
        {
            pods.AddRange(_waiting.Take(MinCount).Where(pod => canTry(pod)));
            if (pods.Count - before == MinCount) return new(MinCount, Together);
        }

        pods.RemoveRange(before, pods.Count - before);
        return null;
    }
}
