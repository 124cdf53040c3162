using System.Collections.Immutable;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Schedules;
using ControlPlane.Api.Views;

namespace ControlPlane.Health.Objects;

/// <summary>A top-level workload, such as a Deployment, a CronJob or a standalone pod.</summary>
/// <param name="Parts">Its descendants, excluding pods.</param>
/// <param name="PodItems">All of its pods, unordered.</param>
public sealed record WorkItem(ClusterItem Item, ImmutableArray<ClusterItem> Parts, ImmutableArray<ClusterItem> PodItems)
{
    /// <summary>All of its pods, newest first. Sorted lazily, because few pages need them.</summary>
    public ImmutableArray<Pod> Pods => field.IsDefault ? field = [.. ClusterItem.PodsIn(PodItems)] : field;

    /// <summary>The progress as a count, such as 2 of 3 pods ready. 0 of 0 for kinds without a desired count.</summary>
    public (int Done, int Wanted) Progress => Item.View switch
    {
        Deployment it => (Math.Min(it.Status.ReadyReplicas, it.Status.UpdatedReplicas), it.Replicas),
        StatefulSet it => (it.Status.ReadyReplicas, it.Spec.Replicas ?? 1),
        ReplicaSet it => (it.Status.ReadyReplicas, it.Replicas),
        DaemonSet it => (it.Status.NumberReady, it.Status.DesiredNumberScheduled),
        Job it => (it.Status.Succeeded, it.Spec.Completions ?? 1),
        WorkflowRun it => (it.Status.Steps.Count(step => step.HasEnded), it.Spec.Steps.Length),
        Pod it => (it.IsReady || it.Status.Phase == PodPhase.Succeeded ? 1 : 0, 1),
        CustomView => (Pods.Count(pod => pod.IsReady), Pods.Count(pod => pod.IsAlive)),
        _ => (0, 0),
    };

    /// <summary>Its pods that hold capacity on a node. A Job's <c>status.active</c> also counts queued ones.</summary>
    internal int RunningCount => PodItems.Count(pod => pod.NodeName is not null);

    internal int QueuedCount => PodItems.Count(pod => pod.IsQueued);

    /// <summary>The requests of the pods that <see cref="RunningCount"/> counts.</summary>
    internal ComputeAmounts Held =>
        ComputeAmounts.Sum(PodItems.Where(pod => pod.NodeName is not null).Select(pod => pod.Requests));

    /// <summary>The restarts of the containers of its current pods.</summary>
    internal int RestartCount => (int)Math.Min(int.MaxValue, PodItems.Where(item => item.Pod!.IsAlive)
        .SelectMany(item => item.Pod!.Status.ContainerStatuses).Sum(status => (long)status.RestartCount));

    /// <summary>Whether it runs to completion, like a Job, rather than indefinitely.</summary>
    public bool RunsToCompletion =>
        Item.View is Job or CronJob or Workflow or WorkflowRun
        || (Item.View is Pod pod && PodWorks.Of(pod.Spec) == PodWork.Batch);

    /// <summary>
    /// Estimates when a Job or rollout will finish at its current rate. Returns null if there is no estimate.
    /// </summary>
    public DateTimeOffset? ExpectedEnd(DateTimeOffset now)
    {
        var start = Item.View switch
        {
            Job it => it.Status.StartTime,
            Deployment it when it.Status.Conditions.Find("Progressing")?.Reason == "ReplicaSetUpdated" =>
                Pods.Where(pod => pod.Metadata.ControllerRef?.Uid == Pods[0].Metadata.ControllerRef?.Uid)
                    .Min(pod => (DateTimeOffset?)pod.Metadata.CreationTimestamp),
            _ => null,
        };
        var (done, wanted) = Progress;
        return start is not { } since || done <= 0 ? null
            : Saturating.Add(since, Saturating.Seconds((now - since).TotalSeconds / done * wanted));
    }

    /// <summary>Returns the future run times, which may be infinite. Empty without a schedule.</summary>
    public IEnumerable<DateTimeOffset> RunsAfter(DateTimeOffset now) =>
        CreateClock()?.With(ScheduleChange.Of(Item.Metadata)).After(now) ?? [];

    private CronClock? CreateClock() =>
        Item.View is CronJob { Spec.Suspend: not true } cron && TimeZones.TryFind(cron.Spec.TimeZone, out var zone)
            && CronSchedule.TryParse(cron.Spec.Schedule, out var schedule, out _)
            ? CronClock.Of(cron, schedule, zone) : (Item.View as Workflow)?.CreateClock();

    internal static WorkflowRun? LatestRunIn(IEnumerable<ClusterItem> items) => items.Select(item => item.View)
        .OfType<WorkflowRun>().MaxBy(run => (run.Metadata.CreationTimestamp, run.Metadata.Name));

    /// <summary>A short description of its state.</summary>
    public string State => Item.View switch
    {
        CronJob { Spec.Suspend: true } or Workflow { Spec.Suspend: true } => "suspended",
        Workflow it => it.Spec.Schedule ?? "on demand",
        WorkflowRun { IsFinished: true } it => it.Status.Phase!.ToLowerInvariant(),
        WorkflowRun => $"{Progress.Done} of {Progress.Wanted} steps ended{QueuedSuffix}",
        CronJob it => it.Spec.Schedule,
        Job { IsFailed: true } => "failed",
        Job { IsComplete: true } => "complete",
        Job { Spec.Suspend: true } => "suspended",
        Job => $"{Progress.Done} of {Progress.Wanted} done · {RunningCount} running{QueuedSuffix}",
        Deployment { Spec.Paused: true } => $"paused, {Progress.Done} of {Progress.Wanted} ready",
        Pod when Item.IsQueued => "queued",
        Pod it => it.Metadata.IsBeingDeleted ? "terminating" : it.Status.Phase?.ToLowerInvariant() ?? "pending",
        CustomView when Progress.Wanted == 0 => "no pods",
        _ => $"{Progress.Done} of {Progress.Wanted} ready{QueuedSuffix}",
    };

    private string QueuedSuffix => QueuedCount is > 0 and var count ? $" · {count} queued" : "";

    /// <summary>Whether it is a finished Job, WorkflowRun or pod.</summary>
    public bool IsFinished =>
        Item.View is Job { IsFinished: true } or WorkflowRun { IsFinished: true } or Pod { IsFinished: true };
}
