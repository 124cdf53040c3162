using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>Finds the Ingresses for which ACME cannot get or renew a certificate.</summary>
internal static class CertificateProblems
{
    // The ACME controller repeats the warning of a lasting problem every ten minutes.
    private static readonly TimeSpan WarningAgeMax = TimeSpan.FromMinutes(15);

    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        foreach (var ingress in cluster.Supporting.Where(item => item.View is IngressView))
        {
            var issued = cluster.EventsAbout(ingress.Object.Uid).Where(one => one.Reason == "CertificateIssued")
                .OrderByDescending(ClusterSnapshot.TimeOf).ToLookup(one => one.InvolvedObject.FieldPath);
            var warnings = cluster.WarningsAbout(ingress.Object.Uid)
                .Where(one => one.Reason is "CertificateFailed" or "CertificateNotOrdered")
                .Where(one => !IsResolved(one, issued)).ToList();
            if (warnings is not [var latest, ..]) continue;
            if (cluster.Now - ClusterSnapshot.TimeOf(latest) > WarningAgeMax) continue;

            var since = warnings.Min(one => one.FirstTimestamp ?? ClusterSnapshot.TimeOf(one));
            var command = NextSteps.Describe(ingress.Key);
            yield return new ClusterProblem(ingress.Key, ProblemRank.CertificateFailed, "cannot get a certificate",
                latest.Message ?? "", null, command, since);
        }
    }

    // An Ingress can have several hosts. An event's field path names one.
    private static bool IsResolved(Event warning, ILookup<string?, Event> issuedByHost) =>
        issuedByHost[warning.InvolvedObject.FieldPath].FirstOrDefault() is { } latest
        && ClusterSnapshot.TimeOf(latest) >= ClusterSnapshot.TimeOf(warning);
}
