using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>The rules about what the cluster does by itself after an upgrade (ADR 261).</summary>
internal static class UpgradeRules
{
    public const string HolderCount = "controlplane_version_floor_holders";
    public const string Holder = "controlplane_version_floor_holder";
    public const string StuckMigration = "controlplane_migration_stuck";

    private static readonly TimeSpan RolloutTime = TimeSpan.FromHours(6);

    public static SurveyRule[] All { get; } =
    [
        SurveyRule.OfServers("version-floor", DoctorCheck.Versions, HeldFloor),
        SurveyRule.OfServers("migration", DoctorCheck.Versions, Stuck),
    ];

    private static IEnumerable<Symptom> HeldFloor(ClusterSurvey survey)
    {
        // The leader may be of the previous release, which lacks these metrics.
        var page = survey.ServerMetrics.Where(one => one[HolderCount] is not null).MaxBy(one => one.IsLeader);
        if (page?[HolderCount] is not (> 0 and var count)) yield break;
        var names = page.Series(Holder).Select(series => series.Label).Order(StringComparer.Ordinal).ToList();
        var others = count > names.Count ? $" and {count - names.Count} more" : "";
        yield return new("the version floor", $"waits for {string.Join(", ", names)}{others}",
            "run `controlplane setup` there with the new binary, or see docs/operations/upgrade.md. Start or remove a "
            + "server that is down")
        {
            Delay = RolloutTime,
        };
    }

    private static IEnumerable<Symptom> Stuck(ClusterSurvey survey) =>
        from server in survey.Servers
        from migration in server.Metrics?.Series(StuckMigration) ?? []
        group server.Name by migration.Label into servers
        select new Symptom($"the migration {servers.Key}", "is stuck",
            $"remove the cause, which is in the log of {servers.First()}; the migration then continues by itself")
        {
            Key = servers.Key,
            Severity = ProblemSeverity.Error,
        };
}
