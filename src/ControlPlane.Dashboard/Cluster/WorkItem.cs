using System.Collections.Immutable;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Schedules;
using ControlPlane.Api.Views;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>Something that a person made and that runs pods: a Deployment, a CronJob, a pod on its own.</summary>
/// <param name="Parts">What it owns and what that owns, pods left out.</param>
/// <param name="PodItems">All of its pods, in no order.</param>
public sealed record WorkItem(ClusterItem Item, ImmutableArray<ClusterItem> Parts, ImmutableArray<ClusterItem> PodItems)
{
    /// <summary>All of its pods, the newest first. Sorted only for pages that show them.</summary>
    public ImmutableArray<Pod> Pods => field.IsDefault ? field = [.. ClusterItem.PodsIn(PodItems)] : field;

    /// <summary>The part that is done, as a count: 2 of 3 pods are ready. What wants nothing has 0 of 0.</summary>
    public (int Done, int Wanted) Progress => Item.View switch
    {
        Deployment it => (Math.Min(it.Status.ReadyReplicas, it.Status.UpdatedReplicas), it.Replicas),
        StatefulSet it => (it.Status.ReadyReplicas, it.Spec.Replicas ?? 1),
        ReplicaSet it => (it.Status.ReadyReplicas, it.Replicas),
        DaemonSet it => (it.Status.NumberReady, it.Status.DesiredNumberScheduled),
        Job it => (it.Status.Succeeded, it.Spec.Completions ?? 1),
        Pod it => (it.IsReady || it.Status.Phase == "Succeeded" ? 1 : 0, 1),
        CustomView => (Pods.Count(pod => pod.IsReady), Pods.Count(pod => pod.IsAlive)),
        _ => (0, 0),
    };

    /// <summary>Whether it is meant to end: a Job is done, a service is ready.</summary>
    public bool Ends => Item.View is Job or CronJob or Pod { Spec.RestartPolicy: not (null or "Always") };

    /// <summary>The time at which a Job or a rollout ends if it keeps its pace. Null: it cannot be told.</summary>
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

    /// <summary>The times at which a CronJob will run, without an end. Empty for other kinds.</summary>
    public IEnumerable<DateTimeOffset> RunsAfter(DateTimeOffset now) =>
        Item.View is CronJob { Spec.Suspend: not true } cron && TimeZones.TryFind(cron.Spec.TimeZone, out var zone)
            && CronSchedule.TryParse(cron.Spec.Schedule, out var schedule, out _)
            ? CronClock.Of(cron, schedule, zone).After(now) : [];

    /// <summary>Its state in a few words.</summary>
    public string State => Item.View switch
    {
        CronJob { Spec.Suspend: true } => "paused",
        CronJob it => it.Spec.Schedule,
        Job { IsFailed: true } => "failed",
        Job { IsComplete: true } => "done",
        Job { Spec.Suspend: true } => "paused",
        Job it => $"{it.Status.Active} running, {Progress.Done} of {Progress.Wanted} done",
        Deployment { Spec.Paused: true } => $"paused, {Progress.Done} of {Progress.Wanted} ready",
        Pod it => it.Metadata.IsBeingDeleted ? "being stopped" : it.Status.Phase?.ToLowerInvariant() ?? "pending",
        CustomView when Progress.Wanted == 0 => "runs no pods",
        _ => $"{Progress.Done} of {Progress.Wanted} ready",
    };

    /// <summary>Whether there is nothing more to do or to look at: a Job that has ended, a pod that has.</summary>
    public bool IsOver => Item.View is Job { IsFinished: true } or Pod { IsFinished: true };
}
