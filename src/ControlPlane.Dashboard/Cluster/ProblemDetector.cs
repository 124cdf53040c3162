using System.Collections.Immutable;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Views;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>
/// Finds the problems that need attention. Reports at most one per workload or node, so that a thousand pods that fail
/// for the same reason produce one card.
/// </summary>
internal static class ProblemDetector
{
    // Rejected pod creates are reported only by events, and older ones have probably been resolved.
    private static readonly TimeSpan FailedCreateAgeMax = TimeSpan.FromMinutes(20);

    /// <returns>The problems, by severity and then newest first.</returns>
    public static ImmutableArray<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        return
        [
            .. cluster.Nodes.Where(node => !node.IsReady).Select(node => OfNode(cluster, node))
                .Concat(cluster.Workloads.Select(workload => OfWorkload(cluster, workload)).OfType<ClusterProblem>())
                .OrderBy(problem => problem.Rank).ThenByDescending(problem => problem.Since),
        ];
    }

    private static ClusterProblem OfNode(ClusterSnapshot cluster, Node node)
    {
        var name = node.Metadata.Name;
        var ready = node.Status.Conditions.Find("Ready");
        var podCount = cluster.PodsOn(name).Count();
        var pods = podCount switch
        {
            0 => "It has no pods.",
            1 => "One pod is assigned to it.",
            _ => $"{podCount} pods are assigned to it.",
        };
        return new(new(Node.Resource, null, name), ProblemRank.NodeLost,
            ready?.Status == "Unknown" ? "is unreachable" : "is not ready", $"{ready?.Message} {pods}".TrimStart(),
            null, $"kubectl describe node {name}", ready?.LastTransitionTime ?? node.Metadata.CreationTimestamp);
    }

    private static ClusterProblem? OfWorkload(ClusterSnapshot cluster, WorkItem workload)
    {
        var (view, pods) = (workload.Item.View, ClusterItem.PodsIn(workload.PodItems.Where(pod => pod.IsUnready)));
        if (view is CustomView custom)
        {
            // Its children get their own cards.
            var step = $"describe {workload.Item.Key.Resource.QualifiedName} {custom.Metadata.Name}";
            return custom.Unready is not { } why ? null : New(
                workload, ProblemRank.Waiting, "is not ready", why, null, step, custom.Metadata.CreationTimestamp);
        }

        if (view is CronJob)
        {
            // Only the latest run reflects the current state.
            var last = workload.Parts.Select(part => part.View).OfType<Job>()
                .OrderBy(job => job.Metadata.CreationTimestamp)
                .ThenBy(job => job.Metadata.Name, StringComparer.Ordinal).LastOrDefault();
            if (last is null) return OfFailedCreate(cluster, workload);
            view = last;
            pods = pods.Where(pod => pod.Metadata.ControllerRef?.Uid == last.Metadata.Uid);
        }

        if (view is Job { IsComplete: true }) return null;
        var isFailedJob = view is Job { IsFailed: true };
        var worst = pods
            // A long-running workload replaces failed pods, such as evicted ones, so ignore them once it is at full
            // strength.
            .Where(pod => !pod.IsFinished || view is Job or Pod || workload.Progress.Done < workload.Progress.Wanted)
            .Select(pod => PodProblem.Of(pod, cluster.WarningsAbout(pod.Metadata.Uid))).OfType<PodProblem>()
            .GroupBy(problem => (problem.What, problem.Reason)).MaxBy(group => group.Count())?.MaxBy(one => one.Since);
        if (isFailedJob) return OfFailedJob(workload, (Job)view, worst);
        if (worst is null) return OfFailedCreate(cluster, workload);
        return New(workload, RankOf(workload, worst), worst.What, worst.Reason, worst.Output, worst.Step, worst.Since);
    }

    private static ClusterProblem OfFailedJob(WorkItem workload, Job job, PodProblem? pod)
    {
        var failed = job.Status.Conditions.Find("Failed");
        var tries = job.Status.Failed == 1 ? "1 attempt failed." : $"{job.Status.Failed} attempts failed.";
        return New(workload, ProblemRank.JobFailed, "failed",
            $"{failed?.Message}. {tries} {pod?.Reason}".Trim('.', ' ') + ".", pod?.Output,
            pod?.Step ?? $"describe job {job.Metadata.Name}",
            failed?.LastTransitionTime ?? job.Metadata.CreationTimestamp);
    }

    // Reports pods that could not be created, for example because of a quota or a rejected template.
    private static ClusterProblem? OfFailedCreate(ClusterSnapshot cluster, WorkItem workload)
    {
        var step = $"describe {workload.Item.Key.Resource.Kind.Kind.ToLowerInvariant()} {workload.Item.Metadata.Name}";
        foreach (var item in workload.Parts.Prepend(workload.Item))
        {
            var rejected = item.View switch
            {
                Deployment it => it.Status.Conditions.Find("ReplicaFailure"),
                ReplicaSet it => it.Status.Conditions.Find("ReplicaFailure"),
                _ => null,
            };
            if (rejected is { Status: "True" })
            {
                return New(workload, RankOf(workload, null), "cannot create pods", rejected.Message ?? "", null, step,
                    rejected.LastTransitionTime ?? item.Metadata.CreationTimestamp);
            }

            var (done, wanted) = new WorkItem(item, [], []).Progress;
            if (done < wanted
                && cluster.WarningsAbout(item.Object.Uid).FirstOrDefault() is { Reason: "FailedCreate" } warning
                && cluster.Now - ClusterSnapshot.TimeOf(warning) < FailedCreateAgeMax)
            {
                return New(workload, RankOf(workload, null), "cannot create pods", warning.Message ?? "", null, step,
                    ClusterSnapshot.TimeOf(warning));
            }
        }

        return null;
    }

    private static ProblemRank RankOf(WorkItem workload, PodProblem? pod)
    {
        if (workload.RunsToCompletion || workload.Item.View is Pod)
        {
            return pod?.What == "failed" ? ProblemRank.JobFailed : ProblemRank.Waiting;
        }

        return workload.Progress.Done == 0 ? ProblemRank.ServiceDown : ProblemRank.ServicePartlyDown;
    }

    private static ClusterProblem New(WorkItem workload, ProblemRank rank, string what, string reason, string? output,
        string step, DateTimeOffset since) => new(workload.Item.Key, rank, what, reason,
        string.IsNullOrWhiteSpace(output) ? null : output.Trim(),
        workload.Item.Key.Namespace is { } place ? $"kubectl -n {place} {step}" : $"kubectl {step}", since);
}
