using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds what is wrong with an app although none of its pods is failing right now.</summary>
internal static class AppProblems
{
    private static readonly TimeSpan CrashAgeMax = TimeSpan.FromMinutes(10);

    // A first start, a restart and a restore each stop a database for a while.
    private static readonly TimeSpan DatabaseDelay = TimeSpan.FromMinutes(2);

    private static readonly TimeSpan LogLead = TimeSpan.FromMinutes(1);

    /// <summary>Returns the unreplicated databases without a ready pod, and then crashes.</summary>
    public static IEnumerable<ClusterProblem> OfWorkloads(ClusterSnapshot cluster)
    {
        var workloads = cluster.Workloads
            .Where(one => one.Item.View is Deployment or StatefulSet && AppOf(one.Item) is not null).ToList();
        var down = workloads.Where(one => EngineOf(one.Item) is not null && one.Progress.Done == 0)
            .Where(one => DatabaseMembers.MemberOf(one.Item.Metadata) is null)
            .Select(one => DatabaseProblems.Excuse(OfDatabase(one, cluster.Now), [one], cluster));
        return down.Concat(workloads.Select(one => OfCrash(one, cluster.Now)).OfType<ClusterProblem>());
    }

    /// <summary>Names the app of each problem, and refers to the app's log, which outlasts a pod's.</summary>
    public static IEnumerable<ClusterProblem> Attribute(IEnumerable<ClusterProblem> problems, ClusterSnapshot cluster)
    {
        var parts = new Dictionary<ResourceKey, ClusterItem>();
        foreach (var item in cluster.Workloads.Select(one => one.Item).Concat(cluster.Supporting))
        {
            if (item.Pod is null && AppOf(item) is not null) parts[item.Key] = item;
        }

        foreach (var problem in problems)
        {
            if (problem.Subject is not null || !parts.TryGetValue(problem.About, out var item))
            {
                yield return problem;
                continue;
            }

            var hasLogs = problem.HasLogs && problem.Since > DateTimeOffset.UnixEpoch;
            var command = hasLogs ? LogsCommand(item, problem.Since - LogLead) : problem.Command;
            var process = hasLogs ? item.Metadata.Labels?.GetValueOrDefault(AppLabels.Process) : null;
            yield return problem with { App = AppOf(item), Command = command, LogSource = EngineOf(item) ?? process };
        }
    }

    public static string? AppOf(ClusterItem item) => item.Metadata.Labels?.GetValueOrDefault(AppLabels.App);

    private static string? EngineOf(ClusterItem item) => item.Metadata.Labels?.GetValueOrDefault(AppLabels.Database);

    public static string LogsCommand(ClusterItem item, DateTimeOffset since)
    {
        var source = EngineOf(item) is { } engine ? $" {engine}" : "";
        var app = $"-n {item.Key.Namespace} -a {AppOf(item)}";
        return $"controlplane app logs{source} {app} --since {Timestamps.Format(since)}";
    }

    private static ClusterProblem OfDatabase(WorkItem database, DateTimeOffset now)
    {
        var key = database.Item.Key;
        var reason = database.Progress.Wanted == 0 ? "The database is scaled to 0." : "The database has no ready pod.";
        var command = $"controlplane app status -n {key.Namespace} -a {AppOf(database.Item)}";
        return new(key, ProblemRank.ServiceDown, "is unavailable", reason, null, command, now)
        {
            Delay = DatabaseDelay,
            IsStartUnknown = true,
        };
    }

    // A run that was lost with its host has another reason, and is no fault of the app.
    private static ClusterProblem? OfCrash(WorkItem workload, DateTimeOffset now)
    {
        var (pod, status) = workload.PodItems.Select(item => item.Pod!).Where(one => one.IsAlive)
            .SelectMany(one => one.Status.ContainerStatuses, (one, container) => (Pod: one, Status: container))
            .Where(run => run.Status.LastState.Terminated?.Reason is "Error" or "OOMKilled")
            .OrderByDescending(run => run.Status.LastState.Terminated!.FinishedAt).FirstOrDefault();
        if (status?.LastState.Terminated!.FinishedAt is not { } time || now - time > CrashAgeMax) return null;
        var restarts = Plural.Of(workload.RestartCount, "restart");
        var reason = $"{PodEnd.Of(pod, status).ToSentence()} Its pods have had {restarts}.";
        return new(workload.Item.Key, ProblemRank.ServicePartlyDown, "has crashed", reason, null, "", time)
        {
            HasLogs = true,
        };
    }
}
