using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds each Ingress's worst problem: access rules that do not work, or else its certificate.</summary>
internal static class IngressProblems
{
    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster) =>
        OfRules(cluster).UnionBy(CertificateProblems.Of(cluster), problem => problem.About);

    // The controller repeats these events while the problem lasts, and only for the Ingresses that it serves.
    private static IEnumerable<ClusterProblem> OfRules(ClusterSnapshot cluster)
    {
        foreach (var item in cluster.Supporting)
        {
            if (item.View is not IngressView ingress) continue;
            if (IngressPolicy.Of(ingress) is not { RestrictsAccess: true } policy) continue;
            var latest = cluster.EventsAbout(item.Object.Uid)
                .Where(one => one.Reason is IngressPolicy.NotEnforcedReason or IngressPolicy.EnforcedReason
                    || (one.Reason == IngressPolicy.DeniedReason && policy.Denials.Count > 0))
                .MaxBy(one => (ClusterSnapshot.TimeOf(one), one.Reason != IngressPolicy.NotEnforcedReason));
            if (latest is null or { Reason: IngressPolicy.EnforcedReason }) continue;

            var what = latest.Reason == IngressPolicy.DeniedReason ? "denies all requests" : "is not protected";
            var command = $"kubectl -n {item.Key.Namespace} describe ingress {item.Key.Name}";
            yield return new ClusterProblem(item.Key, ProblemRank.ServicePartlyDown, what, latest.Message ?? "", null,
                command, latest.FirstTimestamp ?? ClusterSnapshot.TimeOf(latest));
        }
    }
}
