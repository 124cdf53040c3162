using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds each Ingress's worst problem: no address, broken access rules, or its certificate.</summary>
internal static class IngressProblems
{
    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster) =>
        OfAddresses(cluster).Concat(OfRules(cluster)).UnionBy(CertificateProblems.Of(cluster), one => one.About);

    /// <summary>Returns whether an event's reason explains why a served Ingress has no address.</summary>
    public static bool IsObstacle(string? reason) =>
        reason is "PortUnavailable" or "NoIngressNodes" or "HostConflict" or "OverBudget";

    private static IEnumerable<ClusterProblem> OfAddresses(ClusterSnapshot cluster)
    {
        foreach (var item in cluster.Supporting)
        {
            if (item.View is not IngressView ingress || ingress.Status?.LoadBalancer?.Ingress is [_, ..]) continue;
            var cause = cluster.EventsAbout(item.Object.Uid)
                .Where(one => one.Reason == IngressPolicy.NoClassReason || IsObstacle(one.Reason))
                .MaxBy(ClusterSnapshot.TimeOf);
            if (cause is not null) yield return ProblemOf(item, "is not served", cause);
        }
    }

    // The controller repeats these events while the problem lasts, and only for the Ingresses that it serves.
    private static IEnumerable<ClusterProblem> OfRules(ClusterSnapshot cluster)
    {
        foreach (var item in cluster.Supporting)
        {
            if (item.View is not IngressView ingress) continue;
            if (IngressPolicy.Of(ingress).Denials.Count == 0) continue;
            var latest = cluster.EventsAbout(item.Object.Uid)
                .Where(one => one.Reason is IngressPolicy.DeniedReason or IngressPolicy.EnforcedReason)
                .MaxBy(ClusterSnapshot.TimeOf);
            if (latest is not { Reason: IngressPolicy.DeniedReason }) continue;
            yield return ProblemOf(item, "denies all requests", latest);
        }
    }

    private static ClusterProblem ProblemOf(ClusterItem item, string what, Event cause)
    {
        var command = NextSteps.Describe(item.Key);
        return new(item.Key, ProblemRank.ServicePartlyDown, what, cause.Message ?? "", null, command,
            cause.FirstTimestamp ?? ClusterSnapshot.TimeOf(cause));
    }
}
