using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>The rules about certificates that expire.</summary>
internal static class CertificateRules
{
    private const string Metric = "controlplane_certificate_expiration_timestamp_seconds";
    private const string AcmeMetric = "controlplane_acme_overdue_expiration_timestamp_seconds";
    private const double SecondsPerDay = 86_400;
    private const int AuthorityDaysMin = 90, LeafDaysMin = 14, ErrorDays = 7;

    public static SurveyRule[] All { get; } =
    [
        SurveyRule.OfServers("ca", DoctorCheck.Certificates, Authority),
        SurveyRule.OfHosts("certificate", DoctorCheck.Certificates, Leaves),
        SurveyRule.OfLeader("acme", DoctorCheck.Certificates, IngressHosts, (page, _) => page.IsComplete(AcmeMetric)),
        SurveyRule.ForDoctorOnly("kubeconfig", DoctorCheck.Certificates, KubeConfig,
            because: "it is a file of whoever runs doctor"),
    ];

    // All servers have the same CA, so their symptoms share a key.
    private static IEnumerable<Symptom> Authority(ClusterSurvey survey) =>
        from server in survey.Servers
        from series in server.Metrics?.Series(Metric) ?? []
        let days = DaysUntil(series.Value, server.Metrics!)
        where series.Label == "ca" && days < AuthorityDaysMin
        select Expiry($"the ca certificate of {server.Name}", days, "run: controlplane keys rotate ca");

    private static IEnumerable<Symptom> Leaves(string host, Scrape metrics) =>
        from series in metrics.Series(Metric)
        let days = DaysUntil(series.Value, metrics)
        where series.Label != "ca" && days < LeafDaysMin
        select Expiry($"the {series.Label} certificate of {host}", days,
            "it should have been renewed automatically; read the log of that process");

    private static IEnumerable<Symptom> IngressHosts(Scrape leader)
    {
        foreach (var (label, expires) in leader.Series(AcmeMetric))
        {
            var names = label.Split('/');
            var symptom = Expiry($"the ACME certificate of {names[^1]}", DaysUntil(expires, leader),
                $"read why it was not renewed: kubectl describe ingress -n {names[0]}");
            yield return symptom with { Key = label };
        }
    }

    private static IEnumerable<Symptom> KubeConfig(ClusterSurvey survey)
    {
        if ((survey.ClientExpires - survey.Now)?.TotalDays is not (< LeafDaysMin and var days)) yield break;
        yield return Expiry("this kubeconfig's certificate", days,
            "get a new kubeconfig from a server's data directory, or from `controlplane user add`");
    }

    private static double DaysUntil(double unixSeconds, Scrape page) => (unixSeconds - page.Now) / SecondsPerDay;

    private static Symptom Expiry(string subject, double days, string remedy) => days < 0
        ? new(subject, "has expired", remedy) { Severity = ProblemSeverity.Outage }
        : new(subject, $"expires in {days:0} days", remedy) { Severity = Symptom.ErrorIf(days < ErrorDays) };
}
