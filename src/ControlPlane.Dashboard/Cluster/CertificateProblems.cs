using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Ingresses;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>Finds the Ingresses for which ACME cannot get or renew a certificate.</summary>
internal static class CertificateProblems
{
    // The ACME controller repeats the warning of a lasting problem every ten minutes.
    private static readonly TimeSpan WarningAgeMax = TimeSpan.FromMinutes(15);

    public static IEnumerable<ClusterProblem> Of(ClusterSnapshot cluster)
    {
        foreach (var ingress in cluster.Supporting.Where(item => item.View is IngressView))
        {
            var warnings = cluster.WarningsAbout(ingress.Object.Uid)
                .Where(one => one.Reason is "CertificateFailed" or "CertificateNotOrdered")
                .Where(one => !IsResolved(cluster, one)).ToList();
            if (warnings is not [var latest, ..]) continue;
            if (cluster.Now - ClusterSnapshot.TimeOf(latest) > WarningAgeMax) continue;

            var since = warnings.Min(one => one.FirstTimestamp ?? ClusterSnapshot.TimeOf(one));
            var command = $"kubectl -n {ingress.Key.Namespace} describe ingress {ingress.Key.Name}";
            yield return new ClusterProblem(ingress.Key, ProblemRank.CertificateFailed, "cannot get a certificate",
                latest.Message ?? "", null, command, since);
        }
    }

    // An Ingress can have several hosts. The event of an issued certificate starts with its host.
    private static bool IsResolved(ClusterSnapshot cluster, Event warning)
    {
        var words = (warning.Message ?? "").Split([' ', ',', ':']);
        var later = cluster.Events.TakeWhile(one => ClusterSnapshot.TimeOf(one) >= ClusterSnapshot.TimeOf(warning));
        return later.Any(one => one.Reason == "CertificateIssued"
            && one.InvolvedObject.Uid == warning.InvolvedObject.Uid
            && words.Contains(one.Message?.Split(' ')[0]));
    }
}
