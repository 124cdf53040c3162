using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Preemption;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Scheduling.State;

/// <summary>The scheduling loop's state for one pod.</summary>
internal sealed class ScheduledPod
{
    // The priority of system-cluster-critical. No other class than system-node-critical is as high.
    private const int CriticalPriority = 2_000_000_000;

    private readonly DateTimeOffset _created;
    private bool _isBeingDeleted;
    private bool _mayEvict;

    /// <param name="podClass">The pod's scheduling class.</param>
    public ScheduledPod(ResourceObject pod, PodClass podClass)
    {
        var view = pod.As<Pod>();
        _created = view.Metadata.CreationTimestamp;
        Reported = view.Status.Conditions.Find("PodScheduled") is { Status: "False" } condition
            ? condition.Message
            : null;
        OwnerPodUid = view.Metadata.OwnerReferences?.FirstOrDefault(owner => owner.Kind == "Pod")?.Uid;
        ReportedCause = WaitCauses.Of(view);
        Submitter = view.Metadata.Annotations?.GetValueOrDefault(Api.Kinds.Queues.Queue.SubmitterAnnotation) ?? "";
        Pod = pod;
        Class = podClass;
        Update(pod, podClass);
    }

    /// <summary>The latest observed state of the pod.</summary>
    public ResourceObject Pod { get; private set; }

    /// <summary>The pod's requests and constraints. Must be changed together with its node's row.</summary>
    public PodClass Class { get; set; }

    public SchedulingPhase Phase { get; private set; }

    /// <summary>The node on which it holds resources, or null.</summary>
    public string? NodeName { get; private set; }

    /// <summary>The GPUs that the scheduler has allocated to it on that node.</summary>
    public GpuSet Gpus { get; set; }

    /// <summary>The queue that it is charged to.</summary>
    public required PodQueue Queue { get; set; }

    /// <summary>Its gang, or null if it is not in a group.</summary>
    public Gang? Gang { get; init; }

    public WaitingUnit Unit => new(this);

    /// <summary>The user who submitted it, or "" if none is recorded.</summary>
    public string Submitter { get; }

    /// <summary>The UID of the pod that owned it when it was first observed, or null.</summary>
    public string? OwnerPodUid { get; }

    /// <summary>Whether a controller would replace it.</summary>
    public bool HasController { get; private set; }

    public int Priority { get; private set; }

    /// <summary>Any team may name a system priority class, so between queues it counts only in kube-system.</summary>
    public bool IsCritical => Priority >= CriticalPriority && Pod.Namespace == "kube-system";

    /// <summary>The pod as the preemption rule sees it. Its queue must exist.</summary>
    public PreemptingPod AsPreemptor =>
        new(Class, Queue.Node!, Priority, IsCritical, _mayEvict) { IsService = IsService };

    /// <summary>
    /// Whether it is nominated without victims, and collects capacity as other pods finish. Such a reservation can
    /// overcommit its node and its queue's limit, and does not delay the pods that are nominated beside it. Only
    /// the directory Holds may read it.
    /// </summary>
    public bool IsReserving { get; set; }

    /// <summary>Whether it has neither a node to run on, nor victims that are freeing one.</summary>
    public bool IsPending => NodeName is null || IsReserving;

    /// <summary>Whether it runs on its node or is about to, and stays there.</summary>
    public bool CountsAsRunning => !IsPending && !IsTerminating;

    /// <summary>The sequence number of its last reservation, or 0 if it has had none.</summary>
    public long LastReservation { get; set; }

    /// <summary>
    /// A sort key for the time of placement (lower is earlier). Set before the pod is assigned a node.
    /// </summary>
    public long AssignedAt { get; private set; }

    /// <summary>The <see cref="ClusterState.Version"/> at which this leader chose to bind it, or 0.</summary>
    public long AssumedVersion { get; set; }

    /// <summary>The number of pods that were placed while <see cref="Overtaking"/> deferred this one.</summary>
    public long OvertakenCount { get; set; }

    /// <summary>Whether it was bound as a borrower, and now holds regular capacity. Its agent is not told.</summary>
    public bool IsPromotedBorrower { get; set; }

    /// <summary>Whether pods were preempted for its last nomination.</summary>
    public bool HasPreempted { get; set; }

    /// <summary>Whether it succeeds a departed pod of its service. See <see cref="ServiceReplacements"/>.</summary>
    public bool FillsVacancy { get; set; }

    /// <summary>Whether <see cref="ServiceReplacements"/> has seen it leave.</summary>
    public bool HasLeft { get; set; }

    /// <summary>Whether it is gone, and only holds its capacity. See <see cref="VacatedCapacity"/>.</summary>
    public bool IsVacated { get; set; }

    /// <summary>When it got its node, or null until the watch has reported that.</summary>
    public DateTimeOffset? BoundAt
    {
        get
        {
            var view = Pod.As<Pod>();
            return view.IsBound ? view.Status.Conditions.Find("PodScheduled")?.LastTransitionTime ?? _created : null;
        }
    }

    /// <summary>Whether the scheduler is preempting it.</summary>
    public bool IsVictim { get; set; }

    /// <summary>If so, whether only because another member of its group is.</summary>
    public bool IsCompanion { get; set; }

    /// <summary>If so, the rule that allows it.</summary>
    public Ground Ground { get; set; }

    /// <summary>The name of the queue whose guarantee it claimed in its last victim search, or null.</summary>
    public string? Guarantee { get; set; }

    /// <summary>The grace period to which the scheduler has cut its deletion, or null.</summary>
    public long? CutGraceSeconds { get; set; }

    /// <summary>Whether its resources will be freed without further action.</summary>
    public bool IsTerminating => IsVictim || (_isBeingDeleted && !IsVacated);

    /// <summary>Whether it never finishes by itself.</summary>
    public bool IsService { get; private set; }

    /// <summary>If it is ready, the UID of its controller, unless that is a Job. Otherwise null.</summary>
    public string? ReadyAppUid { get; private set; }

    /// <summary>The message in the pod's PodScheduled condition, or null.</summary>
    public string? Reported { get; set; }

    /// <summary>The cause that was written with it, or null.</summary>
    public WaitCause? ReportedCause { get; set; }

    /// <summary>The time at which that message was written.</summary>
    public TimeSpan ReportedAt { get; set; }

    /// <summary>The <see cref="ClusterState.Version"/> for which the reason was last computed.</summary>
    public long ReportedVersion { get; set; } = -1;

    /// <summary>Whether that reason was computed before the pod's first victim search.</summary>
    public bool IsReportProvisional { get; set; }

    /// <summary>The resource version from which the scheduler has last cleared its nominated node.</summary>
    public long NominationClearedAt { get; set; }

    /// <summary>How often the server has rejected the pod's binding for another reason than a conflict.</summary>
    public int RejectionCount { get; set; }

    /// <summary>The dynamic host ports that its binding assigns. Empty once they are in its spec.</summary>
    public ImmutableArray<int> NewPorts { get; set; } = [];

    public PodBinding Binding
    {
        get
        {
            Dictionary<string, string>? annotations = null;
            if (Gpus.Count > 0) (annotations ??= [])[Api.Kinds.Pods.Pod.GpusAnnotation] = Gpus.ToString();
            if (!NewPorts.IsEmpty) (annotations ??= [])[DynamicPorts.NumbersAnnotation] = string.Join(',', NewPorts);
            if (Class.IsRevocable) (annotations ??= [])[Reclaiming.RevocableAnnotation] = "true";
            return new(Pod.Namespace!, Pod.Name, Pod.Uid, NodeName!, annotations);
        }
    }

    /// <summary>
    /// The scheduling order: higher priority first, then older, then by name, so that every leader uses the same order.
    /// </summary>
    public static IComparer<ScheduledPod> QueueOrder { get; } = Comparer<ScheduledPod>.Create(static (left, right) =>
    {
        var order = right.Priority.CompareTo(left.Priority);
        if (order == 0) order = left._created.CompareTo(right._created);
        if (order == 0) order = string.CompareOrdinal(left.Pod.Namespace, right.Pod.Namespace);
        if (order == 0) order = string.CompareOrdinal(left.Pod.Name, right.Pod.Name);
        return order != 0 ? order : string.CompareOrdinal(left.Pod.Uid, right.Pod.Uid);
    });

    /// <summary>Higher priority first, then earlier placement.</summary>
    public static IComparer<ScheduledPod> AssignedOrder { get; } = Comparer<ScheduledPod>.Create(static (left, right) =>
    {
        var order = right.Priority.CompareTo(left.Priority);
        if (order == 0) order = left.AssignedAt.CompareTo(right.AssignedAt);
        return order != 0 ? order : string.CompareOrdinal(left.Pod.Uid, right.Pod.Uid);
    });

    /// <summary>Adds up the requests of pods.</summary>
    public static ImmutableArray<ResourceAmount> RequestsOf(IEnumerable<ScheduledPod> pods) =>
        PodClass.TotalOf(pods.Select(pod => pod.Class));

    /// <summary>
    /// Sets the placement sort key. A pod placed by this scheduler sorts after all earlier ones. A pod that was already
    /// bound sorts by its creation time.
    /// </summary>
    /// <param name="last">The highest key so far.</param>
    public void StampAssignment(ref long last)
    {
        AssignedAt = Phase == SchedulingPhase.Untracked ? _created.UtcTicks : Math.Max(last + 1, _created.UtcTicks);
        last = Math.Max(last, AssignedAt);
    }

    /// <summary>
    /// Allocates its resources on a row. Prefers the GPUs named in its binding, then those that it had, then any.
    /// </summary>
    public void Allocate(NodeTable nodes, int row)
    {
        var view = Pod.As<Pod>();
        var named = view.Metadata.Annotations?.GetValueOrDefault(ControlPlane.Api.Kinds.Pods.Pod.GpusAnnotation);
        var gpus = view.IsBound ? GpuSet.Parse(named) : null;
        Gpus = Class.Assign(nodes, row, gpus ?? Gpus);
    }

    /// <summary>Releases its resources.</summary>
    public void Deallocate(NodeTable nodes, int row) => Class.Unassign(nodes, row, Gpus);

    /// <summary>Updates the pod and its class. The pod must not hold resources.</summary>
    public void Update(ResourceObject pod, PodClass podClass)
    {
        Invariant.That(NodeName is null);
        Class = podClass;
        Priority = pod.As<Pod>().Spec.Priority ?? 0;
        Update(pod);
    }

    /// <summary>Updates the pod after a change that does not affect scheduling.</summary>
    public void Update(ResourceObject pod)
    {
        Pod = pod;
        // Copied, because a victim search reads these of every pod, and the view costs several cache misses.
        var view = pod.As<Pod>();
        _isBeingDeleted = view.Metadata.IsBeingDeleted;
        _mayEvict = view.Spec.PreemptionPolicy != "Never" && ReplicaMove.ReplacedBy(view) is null;
        IsService = PodWorks.Of(view.Spec) == PodWork.Service;
        HasController = view.Metadata.ControllerRef is not null;
        ReadyAppUid = view.Metadata.ControllerRef is { Kind: not "Job" } owner && view.IsReady ? owner.Uid : null;
    }

    /// <param name="nodeName">The node on which it holds resources in the next phase, or null.</param>
    public void MoveTo(SchedulingPhase next, string? nodeName)
    {
        var isLegal = (Phase, next) switch
        {
            (_, SchedulingPhase.Untracked) => true,
            // Another client can bind a pod at any time, even while our binding is in flight.
            (_, SchedulingPhase.Bound) => true,
            (SchedulingPhase.Bound, _) => false,
            (SchedulingPhase.Untracked, SchedulingPhase.Waiting) => true,
            (SchedulingPhase.Waiting, SchedulingPhase.Assumed or SchedulingPhase.Nominated) => true,
            (SchedulingPhase.Nominated, SchedulingPhase.Assumed or SchedulingPhase.Waiting) => true,
            (SchedulingPhase.Assumed or SchedulingPhase.Unacknowledged,
                SchedulingPhase.Waiting or SchedulingPhase.Unacknowledged or SchedulingPhase.Conflicted) => true,
            (SchedulingPhase.Conflicted, SchedulingPhase.Waiting) => true,
            _ => false,
        };
        Invariant.That(isLegal);
        Invariant.That(nodeName is null == next is SchedulingPhase.Untracked or SchedulingPhase.Waiting);
        Phase = next;
        NodeName = nodeName;
        IsReserving &= next == SchedulingPhase.Nominated;
        HasPreempted &= nodeName is not null;
        if (nodeName is null || next == SchedulingPhase.Bound) NewPorts = [];
    }
}
