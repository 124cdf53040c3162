using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>The rules about the store. An external etcd reports none of their metrics.</summary>
internal static class StoreRules
{
    public static SurveyRule[] All { get; } =
    [
        SurveyRule.OfLeader("store-quota", DoctorCheck.Disks, NearQuota),
        SurveyRule.OfLeader("store-alarm", DoctorCheck.Disks, Alarm),
    ];

    private static IEnumerable<Symptom> NearQuota(Scrape server)
    {
        var used = server["etcd_mvcc_db_total_size_in_use_in_bytes"] / server["etcd_server_quota_backend_bytes"];
        if (used is not > 0.8) yield break;
        yield return new("the store", $"uses {used:P0} of its quota",
            "delete objects, or restart the servers with a larger --quota")
        {
            Severity = used >= 1 ? ProblemSeverity.Outage : ProblemSeverity.Warning,
        };
    }

    private static IEnumerable<Symptom> Alarm(Scrape server)
    {
        if (server["controlplane_store_alarms"] is not > 0) yield break;
        yield return new("the store", "has a NOSPACE or CORRUPT alarm", "see docs/operations/store.md")
        {
            Severity = ProblemSeverity.Outage,
        };
    }
}
