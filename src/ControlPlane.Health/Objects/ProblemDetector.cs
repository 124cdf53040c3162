using System.Collections.Immutable;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>
/// Finds the problems that need attention. Reports at most one per object, so that a thousand pods that fail
/// for the same reason produce one card.
/// </summary>
internal static class ProblemDetector
{
    // Rejected pod creates are reported only by events, and older ones have probably been resolved.
    private static readonly TimeSpan FailedCreateAgeMax = TimeSpan.FromMinutes(20);

    /// <returns>
    /// The problems: first what is down, then the others. In each part, production comes first, then the cluster, then
    /// the other tiers. The rest of the order is by severity, then newest first.
    /// </returns>
    public static ImmutableArray<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        var lostNodes = cluster.Nodes.Where(node => !node.IsReady).ToList();
        var lostByName = lostNodes.DistinctBy(node => node.Metadata.Name).ToDictionary(node => node.Metadata.Name);
        var ofWorkloads = cluster.Workloads
            .Select(workload => ScheduleProblems.AddTo(OfWorkload(cluster, workload, lostByName), cluster, workload))
            .OfType<ClusterProblem>().ToList();
        ofWorkloads.AddRange([.. AppProblems.OfWorkloads(cluster).ExceptBy(KeysOf(ofWorkloads), one => one.About)]);
        DatabaseProblems.Merge(ofWorkloads, cluster);
        var services = new ServiceProblems(cluster);
        var ofServices = services.Find(ofWorkloads).ToList();
        IEnumerable<ClusterProblem> problems =
        [
            .. lostNodes.Select(node => OfNode(cluster, node)),
            .. cluster.UnwatchedProblems.Where(problem => cluster.May(ViewerPermission.On("get", problem.About))),
            .. ofWorkloads,
            .. ofServices,
            .. AppProblems.OfTraffic(cluster, services).ExceptBy(KeysOf(ofServices), one => one.About),
            .. ClaimProblems.Of(cluster),
            .. WebhookProblems.Of(cluster, services),
            .. PluginProblems.Of(cluster),
            .. IngressProblems.Of(cluster),
            .. DatabaseServerProblems.Of(cluster),
            .. BackupProblems.Of(cluster),
            .. SpreadProblems.Of(cluster).ExceptBy(KeysOf(ofWorkloads), one => one.About),
        ];
        return
        [
            .. AppProblems.Attribute(problems, cluster)
                .Select(problem => problem.About.Namespace is { } place && problem.Subject is null
                    ? problem with { Tier = TierOf(cluster, place) } : problem)
                .Select(problem => problem.IsQueued ? problem with { What = "is queued" } : problem)
                .OrderByDescending(problem => problem.IsDown)
                .ThenByDescending(problem => problem.Tier == ProblemTier.Production)
                .ThenBy(problem => problem.Tier).ThenBy(problem => problem.Rank)
                .ThenByDescending(problem => problem.Since)
                .ThenBy(problem => problem.About.Name, StringComparer.Ordinal),
        ];
    }

    private static IEnumerable<ResourceKey> KeysOf(List<ClusterProblem> problems) => problems.Select(one => one.About);

    // A queue inherits its parent's tier.
    private static ProblemTier TierOf(ClusterSnapshot cluster, string @namespace)
    {
        foreach (var (_, spec) in cluster.QueueAndAncestors(cluster.QueueOf(@namespace)))
        {
            if (Enum.TryParse<ProblemTier>(spec.Tier, ignoreCase: true, out var tier)) return tier;
        }

        return ProblemTier.Standard;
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
        return new(new ResourceKey(Node.Resource, null, name), ProblemRank.NodeLost,
            ready?.Status == "Unknown" ? "is unreachable" : "is not ready", $"{ready?.Message} {pods}".TrimStart(),
            null, $"kubectl describe node {name}", ready?.LastTransitionTime ?? node.Metadata.CreationTimestamp);
    }

    private static ClusterProblem? OfWorkload(
        ClusterSnapshot cluster, WorkItem workload, Dictionary<string, Node> lostNodes)
    {
        var view = workload.Item.View;

        // Failures are a normal part of such work, and `job list` shows them to its user.
        if (view is Job submitted && JobMarkers.NameOf(submitted.Metadata) is not null) return null;

        // A StatefulSet's pod on a lost node stays terminating, and has no successor until the node returns.
        var pods = ClusterItem.PodsIn(workload.PodItems.Where(pod => pod.IsUnready
            || (pod.NodeName is not null && view is StatefulSet && lostNodes.ContainsKey(pod.NodeName))));
        if (view is CustomView custom)
        {
            // Its children get their own cards.
            var step = $"describe {workload.Item.Key.Resource.QualifiedName} {custom.Metadata.Name}";
            return custom.Unready is not { } why ? null : New(workload, ProblemRank.Waiting, "is not ready", why, null,
                step, custom.UnreadySince ?? custom.Metadata.CreationTimestamp);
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

        if ((view is Workflow ? WorkItem.LatestRunIn(workload.Parts) : view) is WorkflowRun run)
        {
            // Only the latest attempt of the latest run reflects the current state.
            var steps = run.Status.Steps.Where(step => step.Phase is WorkflowPhase.Running or WorkflowPhase.Failed)
                .Select(step => step.Job);
            var jobs = workload.Parts.Select(part => part.View).OfType<Job>()
                .IntersectBy(steps, job => job.Metadata.Name).OrderBy(job => job.Metadata.Name).ToList();
            if (jobs.Find(job => job.IsFailed) is { } failed)
            {
                view = failed;
                jobs = [failed];
            }

            pods = pods.Where(pod => jobs.Exists(job => job.Metadata.Uid == pod.Metadata.ControllerRef?.Uid));
        }

        if (view is Job { IsComplete: true }) return null;
        var (done, wanted) = workload.Progress;
        var problems = pods
            // A long-running workload replaces failed and lost pods, so ignore them once it is at full strength.
            .Where(pod => !IsReplaceable(pod) || view is Job or Pod || done < wanted)
            .Select(ProblemOf).OfType<PodProblem>().ToList();

        // The node's own problem covers the pods that a DaemonSet has there.
        if (view is DaemonSet) problems.RemoveAll(problem => problem.IsCausedByNode);
        return OfPods(cluster, workload, view, problems);

        PodProblem? ProblemOf(Pod pod)
        {
            var warnings = cluster.WarningsAbout(pod.Metadata.Uid);
            return PodProblem.Of(pod, warnings, LostNodeOf(pod)) ?? PodProblem.OfStuck(pod, warnings, cluster.Now);
        }

        Node? LostNodeOf(Pod pod) => lostNodes.GetValueOrDefault(pod.Spec.NodeName ?? "");

        bool IsReplaceable(Pod pod) => pod.IsFinished || LostNodeOf(pod) is not null;
    }

    /// <param name="current">The workload itself, or its latest Job.</param>
    private static ClusterProblem? OfPods(
        ClusterSnapshot cluster, WorkItem workload, IResource current, List<PodProblem> problems)
    {
        // One failure matters more than a backlog of any length.
        var (worst, isQueued, _) = problems.GroupBy(problem => (problem.What, problem.Reason)).Select(Judge)
            .OrderBy(group => group.IsQueued).ThenByDescending(group => group.Count).FirstOrDefault();
        if (current is Job { IsFailed: true } failed) return OfFailedJob(workload, failed, worst);
        if (worst is null) return OfFailedCreate(cluster, workload);
        var since = problems.Where(problem => problem.What == worst.What).Min(problem => problem.Since);
        return New(workload, RankOf(workload, worst), worst.What, worst.Reason, worst.Output, worst.Step, since) with
        {
            IsCausedByNode = worst.IsCausedByNode,
            WaitsForCapacity = isQueued,
        };

        (PodProblem? Latest, bool IsQueued, int Count) Judge(IEnumerable<PodProblem> alike)
        {
            var latest = alike.MaxBy(one => one.Since)!;
            if (latest.Unscheduled is not { } pod) return (latest, false, alike.Count());
            var wait = PodWait.Of(pod, cluster);
            if (wait.IsTooLarge) latest = latest with { Reason = $"It {wait.Cause}. {latest.Reason}" };
            return (latest, wait.IsQueued, alike.Count());
        }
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
                    warning.FirstTimestamp ?? ClusterSnapshot.TimeOf(warning));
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

        // While a rollout fails, the pods of the old revision still serve.
        var readyCount = (workload.Item.View as Deployment)?.Status.ReadyReplicas ?? workload.Progress.Done;
        return readyCount == 0 ? ProblemRank.ServiceDown : ProblemRank.ServicePartlyDown;
    }

    private static ClusterProblem New(WorkItem workload, ProblemRank rank, string what, string reason, string? output,
        string step, DateTimeOffset since) => new(workload.Item.Key, rank, what, reason,
        string.IsNullOrWhiteSpace(output) ? null : output.Trim(),
        workload.Item.Key.Namespace is { } place ? $"kubectl -n {place} {step}" : $"kubectl {step}", since)
        {
            HasLogs = step.StartsWith("logs ", StringComparison.Ordinal),
        };
}
