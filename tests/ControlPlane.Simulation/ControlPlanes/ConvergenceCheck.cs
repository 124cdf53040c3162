using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Controllers.Nodes;
using ControlPlane.Store.States;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>The state that a cluster must converge to once faults stop.</summary>
internal static class ConvergenceCheck
{
    /// <summary>Returns the first unmet condition, or null.</summary>
    public static string? Missing(StoreView view, int nodeCount)
    {
        var pods = All<Pod>(view);
        var jobs = All<Job>(view);
        var sets = All<ReplicaSet>(view);
        var deployments = All<Deployment>(view);
        var nodes = All<Node>(view);
        var runs = All<WorkflowRun>(view);
        var owners = jobs.Select(job => job.Metadata.Uid).Concat(sets.Select(set => set.Metadata.Uid))
            .Concat(deployments.Select(deployment => deployment.Metadata.Uid))
            .Concat(runs.Select(run => run.Metadata.Uid))
            .Concat(All<StatefulSet>(view).Select(set => set.Metadata.Uid))
            .Concat(All<DaemonSet>(view).Select(set => set.Metadata.Uid))
            .Concat(All<Service>(view).Select(service => service.Metadata.Uid))
            .Concat(All<CronJob>(view).Select(cronJob => cronJob.Metadata.Uid)).ToHashSet();
        var owned = pods.Select(pod => pod.Metadata).Concat(jobs.Select(job => job.Metadata))
            .Concat(sets.Select(set => set.Metadata)).Concat(All<EndpointSlice>(view).Select(slice => slice.Metadata));
        if (nodes.Count(node => node.IsReady) != nodeCount)
        {
            return $"{nodes.Count(node => node.IsReady)} of {nodeCount} nodes are ready";
        }

        if (nodes.Exists(node => EarlyReplacement.SilenceOf(node) is not null)) return "a node is still silent";
        if (All<Framework>(view).Count + All<Offer>(view).Count > 0) return "a framework or an offer is left";
        if (owned.FirstOrDefault(metadata => metadata.ControllerRef is { } owner
            && !owners.Contains(owner.Uid)) is { } orphan)
        {
            return $"{orphan.Name} is orphaned";
        }

        foreach (var metadata in owned.Concat(deployments.Select(deployment => deployment.Metadata)))
        {
            if (metadata.IsBeingDeleted) return $"{metadata.Name} is still being deleted";
        }

        if (runs.Find(run => !run.IsFinished) is { } active) return $"run {active.Metadata.Name} has not finished";
        if (All<Workflow>(view).Exists(one => one.Status.LastScheduleTime is null)) return "a workflow has not run";
        foreach (var job in jobs)
        {
            if (!job.IsFinished) return $"job {job.Metadata.Name} has not finished";
            if (job.IsComplete && job.Status.Succeeded != job.Spec.Completions)
            {
                return $"job {job.Metadata.Name} is complete with {job.Status.Succeeded} successes "
                    + $"of {job.Spec.Completions}";
            }

            if (job.IsFailed && job.Spec.BackoffLimit == 1_000)
            {
                return $"job {job.Metadata.Name} has failed although its pods succeed";
            }
        }

        foreach (var set in sets)
        {
            var running = pods.Count(
                pod => pod.Metadata.ControllerRef?.Uid == set.Metadata.Uid && pod.IsAlive && pod.IsReady);
            if (running != (set.Spec.Replicas ?? 1))
            {
                return $"replica set {set.Metadata.Name} has {running} pods of {set.Spec.Replicas}";
            }
        }

        foreach (var deployment in deployments)
        {
            var wanted = deployment.Spec.Replicas ?? 1;
            var status = deployment.Status;
            if (status.ObservedGeneration != deployment.Metadata.Generation || status.UpdatedReplicas != wanted
                || status.Replicas != wanted || status.AvailableReplicas != wanted)
            {
                return $"deployment {deployment.Metadata.Name} wants {wanted} pods and has {status.Replicas}, "
                    + $"{status.UpdatedReplicas} of them updated";
            }
        }

        return pods.FirstOrDefault(pod => !pod.IsFinished && !pod.IsReady) is { } waiting
            ? $"pod {waiting.Metadata.Name} is not ready"
            : ServiceConvergence.Missing(view, pods.FindAll(pod => pod.IsAlive && pod.IsReady), nodeCount);
    }

    public static List<T> All<T>(StoreView view)
        where T : class, IResource<T>
    {
        var prefix = ObjectKeys.Prefix(T.Resource, null);
        return [
            .. view.Range(prefix, ObjectKeys.EndOf(prefix))
                .Select(record => StoredObjects.ToObject(T.Resource, record).As<T>())];
    }
}
