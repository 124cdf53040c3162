using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Services;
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

    private static readonly string InWindow = $"in the last {ServiceTraffic.Window.TotalMinutes} minutes";

    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster, ServiceProblems services)
    {
        foreach (var item in cluster.Supporting)
        {
            if (item.View is not Service service || AppProblems.AppOf(item) is null) continue;
            if (cluster.TrafficOf(item) is not { } traffic) continue;
            if (traffic is { Errors: < RequestsMin, Abandoned: < RequestsMin }) continue;
            if (service.FollowsPods && services.IsStopped(service)) continue;
            if (SymptomOf(traffic) is not var (what, reason)) continue;

            var command = AppProblems.LogsCommand(item, cluster.Now - ServiceTraffic.Window);
            yield return new(item.Key, ProblemRank.ServicePartlyDown, what, reason, null, command, cluster.Now)
            {
                IsStartUnknown = true,
            };
        }
    }

    private static (string What, string Reason)? SymptomOf(ServiceTraffic traffic)
    {
        if (Reaches(traffic.Errors, ErrorPercentMin))
        {
            return ("has a high error rate", $"{traffic.Errors} of {traffic.Requests} requests failed {InWindow}.");
        }

        if (!Reaches(traffic.Abandoned, AbandonedPercentMin)) return null;
        return ("is slow", $"Visitors gave up on {traffic.Abandoned} of {traffic.Requests} requests {InWindow}, "
            + $"after {ServiceTraffic.LongWait.TotalSeconds} s or more without a response.");

        bool Reaches(long count, int percent) => count >= RequestsMin && count * 100 >= traffic.Requests * percent;
    }
}
