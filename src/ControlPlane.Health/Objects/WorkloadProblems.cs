using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.DaemonSets;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.Workflows;
using ControlPlane.Api.Views;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds a workload's one problem, among those of its pods.</summary>
internal sealed class WorkloadProblems(ClusterSnapshot cluster, List<Node> lostNodes)
{
    // Rejected pod creates are reported only by events, and older ones have probably been resolved.
    private static readonly TimeSpan FailedCreateAgeMax = TimeSpan.FromMinutes(20);

    // An init container may migrate or copy data, but nothing serves meanwhile.
    private static readonly TimeSpan InitTimeMax = TimeSpan.FromMinutes(30);

    // The first few backoffs take less.
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMinutes(5);

    private readonly ILookup<string?, Node> _lostNodes = lostNodes.ToLookup(node => (string?)node.Metadata.Name);
    private readonly DateTime _now = cluster.Now.UtcDateTime;

    public ClusterProblem? Of(WorkItem workload)
    {
        // Its children get their own cards.
        if (workload.Item.View is CustomView custom) return CustomProblems.Of(custom, cluster.Now);
        if (OfUnplaced(workload) is { } unplaced) return unplaced;
        var (current, jobs) = CurrentRunOf(workload);
        if (current is Job { IsComplete: true }) return null;
        var items = workload.PodItems.Where(IsSuspect);
        if (jobs is not null) items = JobAttempts.Current(items, workload, jobs);
        var pods = ClusterItem.PodsIn(items).Where(pod => pod.IsAlive || pod.IsFinished || BlocksSuccessor(pod));

        // Failures are a normal part of such work, and `job list` shows them. But a lost node needs an administrator.
        if (current is Job submitted && JobMarkers.NameOf(submitted.Metadata) is not null)
        {
            var blocker = pods.FirstOrDefault(pod => pod is { IsFinished: false, Metadata.IsBeingDeleted: true });
            return blocker is null || ProblemOf(blocker) is not { } lost ? null : OfPods(workload, [lost]);
        }

        // A long-running workload replaces failed and lost pods, so ignore them once it is at full strength.
        var (done, wanted) = workload.Progress;
        var isComplete = current is not (Job or Pod) && done >= wanted;
        var problems = pods.Where(pod => !isComplete || (!pod.IsFinished && LostSince(pod) is null))
            .Select(ProblemOf).OfType<PodProblem>().ToList();

        // The node's own problem covers the pods that a DaemonSet has there.
        if (current is DaemonSet) problems.RemoveAll(problem => problem.IsCausedByNode);
        if (current is Job { IsFailed: true } failed) return OfFailedJob(workload, failed, WorstOf(problems).Problem);
        var found = OfPods(workload, problems);
        if (found is { Rank: not ProblemRank.Warning }) return found;
        return OfFailedCreate(workload) ?? OfRollback(workload) ?? OfDeadline(workload) ?? found ?? OfStart(workload);

        bool BlocksSuccessor(Pod pod) =>
            (current is StatefulSet || jobs?.Exists(job => WaitsFor(job, pod)) == true) && LostSince(pod) is not null;
    }

    private static bool WaitsFor(Job job, Pod terminating) =>
        job is { IsFinished: false, Spec.PodReplacementPolicy: "Failed" }
        && terminating.Metadata.ControllerRef?.Uid == job.Metadata.Uid;

    // Only the latest run reflects the current state. Its Jobs are null for a workload that runs none.
    private static (IResource Current, List<Job>? Jobs) CurrentRunOf(WorkItem workload)
    {
        var view = workload.Item.View;
        var jobs = workload.Parts.Select(part => part.View).OfType<Job>();
        if (view is Job job) return (view, [job]);
        if (view is CronJob)
        {
            var last = jobs.OrderBy(one => one.Metadata.CreationTimestamp)
                .ThenBy(one => one.Metadata.Name, StringComparer.Ordinal).LastOrDefault();
            return last is null ? (view, []) : (last, [last]);
        }

        var run = view is Workflow ? WorkItem.LatestRunIn(workload.Parts) : view as WorkflowRun;
        if (run is null) return (view, null);
        var steps = run.Status.Steps.Where(step => step.Phase is WorkflowPhase.Running or WorkflowPhase.Failed);
        var ofSteps = jobs.IntersectBy(steps.Select(step => step.Job), one => one.Metadata.Name)
            .OrderBy(one => one.Metadata.Name).ToList();
        return ofSteps.Find(one => one.IsFailed) is { } failed ? (failed, [failed]) : (view, ofSteps);
    }

    private bool IsSuspect(ClusterItem pod) => pod.IsUnready || pod.IsTerminating || _now < pod.UnprovenUntil
        || (_lostNodes.Count > 0 && _lostNodes.Contains(pod.NodeName));

    // A team may not list nodes, and sees a lost one only in its pods.
    private DateTimeOffset? LostSince(Pod pod)
    {
        var node = _lostNodes[pod.Spec.NodeName].FirstOrDefault();
        if (node is null && !(cluster.Nodes.IsEmpty && LostPods.Includes(pod, cluster.Now))) return null;
        var conditions = node?.Status.Conditions ?? pod.Status.Conditions;
        return conditions.Find("Ready")?.LastTransitionTime ?? pod.Metadata.CreationTimestamp;
    }

    private PodProblem? ProblemOf(Pod pod) =>
        PodProblem.Of(pod, cluster.WarningsAbout(pod.Metadata.Uid), LostSince(pod), cluster.Now);

    // One failure matters more than a backlog of any length, and than any number of pods that start.
    private (PodProblem? Problem, bool IsQueued) WorstOf(IEnumerable<PodProblem> problems)
    {
        var (worst, isQueued, _) = problems.GroupBy(problem => (problem.What, problem.Reason)).Select(Judge)
            .OrderBy(group => group.Latest!.What == PodProblem.Starting).ThenBy(group => group.IsQueued)
            .ThenByDescending(group => group.Count).FirstOrDefault();
        return (worst, isQueued);

        (PodProblem? Latest, bool IsQueued, int Count) Judge(IEnumerable<PodProblem> alike)
        {
            var latest = alike.MaxBy(one => one.Since)!;
            if (latest.Unscheduled is not { } pod) return (latest, false, alike.Count());
            var wait = PodWait.Of(pod, cluster);
            if (wait.IsTooLarge) latest = latest with { Reason = $"It {wait.Cause}. {latest.Reason}" };
            return (latest, wait.IsQueued, alike.Count());
        }
    }

    private ClusterProblem? OfPods(WorkItem workload, List<PodProblem> problems)
    {
        // Only a Job's own condition says that it has failed. Until then, any other obstacle matters more.
        var retries = workload.RunsToCompletion && !workload.IsFinished;
        var (worst, isQueued) = WorstOf(problems.Where(problem => !(retries && problem.IsExit)));
        if (retries && (worst is null || isQueued) && problems.Find(problem => problem.IsExit) is { } attempt)
        {
            var retry = New(workload, ProblemRank.Warning, attempt with { What = "is retrying" });
            return retry with { Delay = RetryDelay };
        }

        if (worst is null) return null;
        var since = problems.Where(problem => problem.What == worst.What).Min(problem => problem.Since);
        var found = New(workload, RankOf(workload, worst.What), worst with { Since = since });
        return worst.What == PodProblem.Starting ? found.AsNotice() : found with { WaitsForCapacity = isQueued };
    }

    private static ClusterProblem OfFailedJob(WorkItem workload, Job job, PodProblem? pod)
    {
        var failed = job.Status.Conditions.Find("Failed");
        var tries = job.Status.Failed == 1 ? "1 attempt failed." : $"{job.Status.Failed} attempts failed.";
        var reason = $"{failed?.Message}. {tries} {pod?.Reason}".Trim('.', ' ') + ".";
        var step = pod?.Step ?? $"describe job {job.Metadata.Name}";
        var since = failed?.LastTransitionTime ?? job.Metadata.CreationTimestamp;
        var failure = new PodProblem(PodProblem.Failed, reason, pod?.Output, step, since);
        return New(workload, ProblemRank.JobFailed, failure);
    }

    // Reports pods that could not be created, for example because of a quota or a rejected template.
    private ClusterProblem? OfFailedCreate(WorkItem workload)
    {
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
                return Rejected(rejected.Message, rejected.LastTransitionTime ?? item.Metadata.CreationTimestamp);
            }

            if (cluster.WarningsAbout(item.Object.Uid).FirstOrDefault() is { Reason: "FailedCreate" } warning
                && cluster.Now - ClusterSnapshot.TimeOf(warning) < FailedCreateAgeMax && LacksPods(item))
            {
                return Rejected(warning.Message, warning.FirstTimestamp ?? ClusterSnapshot.TimeOf(warning));
            }
        }

        return null;

        ClusterProblem Rejected(string? reason, DateTimeOffset since)
        {
            const string What = "cannot create pods";
            var key = workload.Item.Key;
            return new(key, RankOf(workload, What), What, reason ?? "", null, NextSteps.Describe(key), since);
        }
    }

    // A Job that runs all the pods that it wants has overcome its rejection, although it is far from complete.
    private static bool LacksPods(ClusterItem item)
    {
        var (done, wanted) = new WorkItem(item, [], []).Progress;
        if (item.View is not Job job) return done < wanted;
        return !job.IsFinished && job.Status.Active < Math.Min(job.Spec.Parallelism ?? 1, wanted - done);
    }

    // Its pods work, but are not what was applied.
    private static ClusterProblem? OfRollback(WorkItem workload)
    {
        const string What = "was rolled back";
        var rollback = (workload.Item.View as Deployment)?.Status.Conditions.Find(Revisions.RolledBack);
        if (rollback is not { IsTrue: true }) return null;
        var key = workload.Item.Key;
        var reason = $"{rollback.Message}. It stays there until its template changes.";
        var since = rollback.LastTransitionTime ?? workload.Item.Metadata.CreationTimestamp;
        return new(key, RankOf(workload, What), What, reason, null, NextSteps.Describe(key), since);
    }

    // No pod shows a failure, as when an init container never exits. `apply --wait` fails on the same condition.
    private static ClusterProblem? OfDeadline(WorkItem workload)
    {
        const string What = "has a stalled rollout";
        if (workload.Item.View is not Deployment { Spec.Paused: not true } deployment) return null;
        var progress = deployment.Status.Conditions.Find("Progressing");
        if (progress is not { Reason: "ProgressDeadlineExceeded" }) return null;
        var unready = workload.PodItems.FirstOrDefault(pod => pod.IsUnready && pod.Pod!.IsAlive)?.Pod;
        if (unready is null) return null;
        var reason = $"It has exceeded its progress deadline. {InitOf(unready)}".TrimEnd();
        var since = progress.LastTransitionTime ?? deployment.Metadata.CreationTimestamp;
        var stall = new PodProblem(What, reason, null, $"describe pod {unready.Metadata.Name}", since);
        return New(workload, RankOf(workload, What), stall);
    }

    // A sidecar keeps running, and is ready.
    private static string? InitOf(Pod pod)
    {
        var init = pod.Status.InitContainerStatuses.FirstOrDefault(one => one.State.Running is not null && !one.Ready);
        return init is null ? null : $"Its init container {init.Name} is still running.";
    }

    // It may be meant for nodes that join later.
    private static ClusterProblem? OfUnplaced(WorkItem workload)
    {
        var item = workload.Item;
        if (item.View is not DaemonSet { Status: { DesiredNumberScheduled: 0, ObservedGeneration: > 0 } }) return null;
        if (!workload.PodItems.IsEmpty) return null;
        const string Reason = "No node matches its nodeSelector, node affinity and tolerations.";
        var problem = new ClusterProblem(item.Key, ProblemRank.Warning, "runs on no node", Reason, null,
            NextSteps.Describe(item.Key), item.Metadata.CreationTimestamp);
        return problem.AsNotice();
    }

    // No pod shows a failure, but none serves either. That is a start only for a while.
    private ClusterProblem? OfStart(WorkItem workload)
    {
        if (workload.Item.View is not (Deployment or StatefulSet or DaemonSet)) return null;
        if (ReadyCountOf(workload) > 0) return null;
        var unready = workload.PodItems.Where(item => item.IsUnready).Select(item => item.Pod!);
        if (unready.FirstOrDefault(pod => pod.IsAlive && LostSince(pod) is null) is not { } first) return null;
        var since = first.Status.Conditions.Find("Ready")?.LastTransitionTime ?? first.Metadata.CreationTimestamp;
        var reason = $"It has no ready pod yet. {InitOf(first)}".TrimEnd();
        var start = new PodProblem(PodProblem.Starting, reason, null, $"describe pod {first.Metadata.Name}", since);
        var hasDeadline = workload.Item.View is Deployment;
        var isStuck = !hasDeadline && InitOf(first) is not null && cluster.Now - since >= InitTimeMax;
        return isStuck
            ? New(workload, ProblemRank.ServiceDown, start with { What = "is stuck starting" })
            : New(workload, ProblemRank.Warning, start).AsNotice();
    }

    private static ProblemRank RankOf(WorkItem workload, string what)
    {
        if (workload.RunsToCompletion || workload.Item.View is Pod)
        {
            return what == PodProblem.Failed ? ProblemRank.JobFailed : ProblemRank.Waiting;
        }

        return ReadyCountOf(workload) == 0 ? ProblemRank.ServiceDown : ProblemRank.ServicePartlyDown;
    }

    // While a rollout fails, the pods of the old revision still serve.
    private static int ReadyCountOf(WorkItem workload) =>
        (workload.Item.View as Deployment)?.Status.ReadyReplicas ?? workload.Progress.Done;

    private static ClusterProblem New(WorkItem workload, ProblemRank rank, PodProblem pod)
    {
        var key = workload.Item.Key;
        var output = string.IsNullOrWhiteSpace(pod.Output) ? null : pod.Output.Trim();
        return new(key, rank, pod.What, pod.Reason, output, NextSteps.Own(key, pod.Step), pod.Since)
        {
            HasLogs = pod.Step.StartsWith("logs ", StringComparison.Ordinal),
            IsCausedByNode = pod.IsCausedByNode,
        };
    }
}
