using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Controllers.Scheduling;

/// <summary>Everything that the scheduling loop knows about one pod.</summary>
internal sealed class ScheduledPod
{
    private readonly DateTimeOffset _created;

    /// <param name="wanted">What it asks of a node.</param>
    public ScheduledPod(ResourceObject pod, PodClass wanted)
    {
        var view = pod.As<Pod>();
        _created = view.Metadata.CreationTimestamp;
        Reported = view.Status.Conditions.Find("PodScheduled") is { Status: "False" } condition ? condition.Message : null;
        (Pod, Class) = (pod, wanted);
        Renew(pod, wanted);
    }

    /// <summary>The newest state that was seen.</summary>
    public ResourceObject Pod { get; private set; }

    /// <summary>What it asks of a node, and what it takes from it. Changed only together with the node's row.</summary>
    public PodClass Class { get; set; }

    public SchedulingPhase Phase { get; private set; }

    /// <summary>The node on which it holds room. Null: none.</summary>
    public string? NodeName { get; private set; }

    /// <summary>The GPUs that it has there, as the scheduler counts them.</summary>
    public GpuSet Gpus { get; set; }

    /// <summary>The queue whose room it uses or waits for.</summary>
    public required PodQueue Queue { get; set; }

    /// <summary>The pods with which it starts. Null: it is in no group.</summary>
    public Gang? Gang { get; init; }

    public int Priority { get; private set; }

    /// <summary>Orders pods by when they got their node; lower is earlier. Set before the pod gets one.</summary>
    public long HeldSince { get; private set; }

    /// <summary>The number of pods that got a node while <see cref="Overtaking"/> held it back.</summary>
    public long OvertakenCount { get; set; }

    /// <summary>The scheduler is stopping it for a more important one.</summary>
    public bool IsVictim { get; set; }

    /// <summary>Its room will come free without more being done.</summary>
    public bool IsLeaving => IsVictim || Pod.As<Pod>().Metadata.IsBeingDeleted;

    /// <summary>The message in the pod's condition; null when it has none.</summary>
    public string? Reported { get; set; }

    /// <summary>When it was written.</summary>
    public DateTimeOffset ReportedAt { get; set; }

    public PodBinding Binding => new(Pod.Namespace!, Pod.Name, Pod.Uid, NodeName!, Gpus.Count == 0 ? null
        : new Dictionary<string, string> { [ControlPlane.Api.Kinds.Pods.Pod.GpusAnnotation] = Gpus.ToString() });

    /// <summary>The order of choosing: higher priority first, then the older, then by name, so that every leader
    /// chooses alike.</summary>
    public static IComparer<ScheduledPod> QueueOrder { get; } = Comparer<ScheduledPod>.Create(static (left, right) =>
    {
        var order = right.Priority.CompareTo(left.Priority);
        if (order == 0) order = left._created.CompareTo(right._created);
        if (order == 0) order = string.CompareOrdinal(left.Pod.Namespace, right.Pod.Namespace);
        if (order == 0) order = string.CompareOrdinal(left.Pod.Name, right.Pod.Name);
        return order != 0 ? order : string.CompareOrdinal(left.Pod.Uid, right.Pod.Uid);
    });

    /// <summary>Higher priority first, then those that got their node earlier.</summary>
    public static IComparer<ScheduledPod> HolderOrder { get; } = Comparer<ScheduledPod>.Create(static (left, right) =>
    {
        var order = right.Priority.CompareTo(left.Priority);
        if (order == 0) order = left.HeldSince.CompareTo(right.HeldSince);
        return order != 0 ? order : string.CompareOrdinal(left.Pod.Uid, right.Pod.Uid);
    });

    /// <summary>Gives the pod its place among those that have a node: after all that got theirs from this scheduler.
    /// One that had its node before stands where its age puts it.</summary>
    /// <param name="last">The highest place so far.</param>
    public void Arrive(ref long last)
    {
        HeldSince = Phase == SchedulingPhase.Uncounted ? _created.UtcTicks : Math.Max(last + 1, _created.UtcTicks);
        last = Math.Max(last, HeldSince);
    }

    /// <summary>Takes its room on a row: the GPUs that its binding names, else those that it had, else any.</summary>
    public void Enter(NodeTable nodes, int row)
    {
        var view = Pod.As<Pod>();
        var named = view.Metadata.Annotations?.GetValueOrDefault(ControlPlane.Api.Kinds.Pods.Pod.GpusAnnotation);
        var gpus = view.IsBound ? GpuSet.Parse(named) : null;
        Gpus = Class.Enter(nodes, row, gpus ?? Gpus);
    }

    /// <summary>Gives its room back.</summary>
    public void Leave(NodeTable nodes, int row) => Class.Leave(nodes, row, Gpus);

    /// <summary>The same pod, changed while it holds no room.</summary>
    public void Renew(ResourceObject pod, PodClass wanted)
    {
        Invariant.That(NodeName is null);
        Class = wanted;
        Priority = pod.As<Pod>().Spec.Priority ?? 0;
        Renew(pod);
    }

    /// <summary>The same pod, changed in nothing that the scheduler looks at.</summary>
    public void Renew(ResourceObject pod) => Pod = pod;

    /// <param name="nodeName">The node on which it holds room in the next phase. Null: it holds none.</param>
    public void MoveTo(SchedulingPhase next, string? nodeName)
    {
        var isLegal = (Phase, next) switch
        {
            (_, SchedulingPhase.Uncounted) => true,
            // Another writer may bind a pod at any time, also one whose binding is on its way.
            (_, SchedulingPhase.Bound) => true,
            (SchedulingPhase.Bound, _) => false,
            (SchedulingPhase.Uncounted, SchedulingPhase.Waiting) => true,
            (SchedulingPhase.Waiting, SchedulingPhase.Assumed or SchedulingPhase.Nominated) => true,
            (SchedulingPhase.Nominated, SchedulingPhase.Assumed or SchedulingPhase.Waiting) => true,
            (SchedulingPhase.Assumed or SchedulingPhase.Unanswered,
                SchedulingPhase.Waiting or SchedulingPhase.Unanswered or SchedulingPhase.Doubted) => true,
            (SchedulingPhase.Doubted, SchedulingPhase.Waiting) => true,
            _ => false,
        };
        Invariant.That(isLegal);
        Invariant.That(nodeName is null == next is SchedulingPhase.Uncounted or SchedulingPhase.Waiting);
        (Phase, NodeName) = (next, nodeName);
    }
}
