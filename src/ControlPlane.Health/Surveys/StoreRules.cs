using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>The rules about the store. An external etcd reports none of their metrics.</summary>
internal static class StoreRules
{
    public static SurveyRule[] All { get; } =
    [
        SurveyRule.OfLeader("store-quota", DoctorCheck.Disks, NearQuota),
        SurveyRule.OfLeader("store-share", DoctorCheck.Disks, NearShare),
        SurveyRule.OfLeader("store-alarm", DoctorCheck.Disks, Alarm),
    ];

    private static IEnumerable<Symptom> NearQuota(Scrape server)
    {
        // Only the first includes the minimum size of an object, and the previous release lacks it.
        var usedBytes = server["controlplane_store_used_bytes"] ?? server["etcd_mvcc_db_total_size_in_use_in_bytes"];
        var used = usedBytes / server["etcd_server_quota_backend_bytes"];
        if (used is not > 0.8) yield break;
        yield return new("the store", $"uses {used:P0} of its quota",
            "delete objects, or restart the servers with more memory or a larger --quota")
        {
            // Writes are rejected just before the quota is reached.
            Severity = used >= 0.99 ? ProblemSeverity.Outage : ProblemSeverity.Warning,
        };
    }

    private static IEnumerable<Symptom> NearShare(Scrape server)
    {
        foreach (var (name, used) in server.Series("controlplane_store_share_used_ratio"))
        {
            if (used <= 0.8) continue;
            var kind = server.Series("controlplane_store_largest_kind_bytes").Select(one => one.Label.Split('/'))
                .FirstOrDefault(parts => parts[0] == name)?[^1] ?? "objects";
            yield return new($"namespace {name}",
                $"uses {Math.Min(used, 1):P0} of its share of the store, most of it for {kind}",
                $"delete {kind} in it, or restart the servers with more memory or a larger --quota")
            {
                Key = name,
                // The write that is rejected would have taken the rest.
                Severity = Symptom.ErrorIf(used >= 0.98),
            };
        }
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
