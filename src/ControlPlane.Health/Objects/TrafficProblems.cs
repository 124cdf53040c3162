using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Judges the Services behind the built-in ingress by what their visitors get.</summary>
internal static class TrafficProblems
{
    // A count and a share must both be reached, so that neither one request of a quiet site nor the usual failures of
    // a busy one count. Visitors also leave long polls that the proxy does not recognize, so their share is higher.
    private const int RequestsMin = 10;
    private const int ErrorPercentMin = 5;
    private const int AbandonedPercentMin = 20;

    private const string Stopped = "is stopped, but has visitors", Failing = "has a high error rate", Slow = "is slow";

    private static readonly string InWindow = $"in the last {ServiceTraffic.Window.TotalMinutes} minutes";

    /// <summary>Returns whether a symptom is one of past requests, which outlasts its cause by the window.</summary>
    public static bool IsSymptom(string symptom) => symptom is Stopped or Failing or Slow;

    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster, ServiceProblems services)
    {
        HashSet<(string?, string?)>? inMaintenance = null;
        foreach (var item in cluster.Supporting)
        {
            if (item.View is not Service service || cluster.TrafficOf(item) is not { } traffic) continue;
            if (traffic is { Errors: < RequestsMin, Abandoned: < RequestsMin }) continue;
            if (service.FollowsPods && services.IsStopped(service))
            {
                inMaintenance ??= FindInMaintenance(cluster);
                if (traffic.Errors < RequestsMin || inMaintenance.Contains((item.Key.Namespace, item.Key.Name)))
                {
                    continue;
                }

                var cause = $"It has no pods, and {traffic.Errors} requests failed {InWindow}.";
                var start = StartCommand(item, services.WorkloadsOf(service).First());
                yield return ProblemOf(item, ProblemRank.ServiceDown, Stopped, cause, start);
            }
            else if (SymptomOf(traffic) is var (what, reason))
            {
                yield return ProblemOf(item, ProblemRank.ServicePartlyDown, what, reason, LogsCommand(item, cluster));
            }
        }

        ClusterProblem ProblemOf(ClusterItem item, ProblemRank rank, string what, string reason, string command) =>
            new(item.Key, rank, what, reason, null, command, cluster.Now) { IsStartUnknown = true };
    }

    // The errors from before the maintenance stay in the window, although visitors now get the page.
    private static HashSet<(string?, string?)> FindInMaintenance(ClusterSnapshot cluster) =>
    [
        .. from ingress in cluster.Supporting.Select(item => item.View).OfType<IngressView>()
           from backend in ingress.Backends
           group ingress by (ingress.Metadata.Namespace, backend.Service?.Name) into ofService
           where ofService.All(one => IngressPolicy.Of(one).MaintenancePage is not null)
           select ofService.Key,
    ];

    private static string StartCommand(ClusterItem service, WorkItem workload)
    {
        if (AppProblems.AppOf(service) is { } app) return NextSteps.Own(service.Key, $"app scale web=1 -a {app}");
        var key = workload.Item.Key;
        return workload.Item.View is Deployment or StatefulSet
            ? NextSteps.Kubectl(key, $"scale {key.Resource.Singular}/{key.Name} --replicas 1")
            : NextSteps.Describe(key);
    }

    private static string LogsCommand(ClusterItem service, ClusterSnapshot cluster)
    {
        var since = cluster.Now - ServiceTraffic.Window;
        if (AppProblems.AppOf(service) is not null) return AppProblems.LogsCommand(service, since);
        return service.View is Service { FollowsPods: true }
            ? NextSteps.Kubectl(service.Key, $"logs service/{service.Key.Name}") : NextSteps.Describe(service.Key);
    }

    private static (string What, string Reason)? SymptomOf(ServiceTraffic traffic)
    {
        if (Reaches(traffic.Errors, ErrorPercentMin))
        {
            return (Failing, $"{traffic.Errors} of {traffic.Requests} requests failed {InWindow}.");
        }

        if (!Reaches(traffic.Abandoned, AbandonedPercentMin)) return null;
        return (Slow, $"Visitors gave up on {traffic.Abandoned} of {traffic.Requests} requests {InWindow}, "
            + $"after {ServiceTraffic.LongWait.TotalSeconds} s or more without a response.");

        bool Reaches(long count, int percent) => count >= RequestsMin && count * 100 >= traffic.Requests * percent;
    }
}
