using ControlPlane.Api.Kinds.CronJobs;

namespace ControlPlane.Health.Surveys;

/// <summary>The rules about changes that an administrator has begun and not finished.</summary>
internal static class ConfigurationRules
{
    private const string Checksums = "controlplane_server_setting", Presence = "controlplane_server_flag_set";

    // Versions and flags differ during every rolling restart.
    private static readonly TimeSpan RolloutTime = TimeSpan.FromHours(6);

    public static SurveyRule[] All { get; } =
    [
        SurveyRule.OfServers("versions", DoctorCheck.Versions, Versions),
        SurveyRule.OfServers("settings", DoctorCheck.Settings, Settings),
        SurveyRule.ForDoctorOnly("missing-settings", DoctorCheck.Settings, MissingSettings,
            because: "a server may lack one on purpose, such as the dashboard's"),
        new("schedules", DoctorCheck.Schedules, Held, (survey, _) => survey.Hold.Error is null),
        SurveyRule.ForDoctorOnly("schedules-not-checked", DoctorCheck.Schedules, HoldNotChecked,
            because: "the leader can always read the hold"),
    ];

    /// <summary>Returns how the flags of the servers differ.</summary>
    public static IEnumerable<Finding> CompareSettings(IReadOnlyList<Surveyed> servers, DateTimeOffset now)
    {
        var survey = new ClusterSurvey([], servers, [], now);
        return Settings(survey).Concat(MissingSettings(survey)).Select(one => one.ToFinding(DoctorCheck.Settings));
    }

    private static IEnumerable<Symptom> Versions(ClusterSurvey survey)
    {
        var versions = survey.Servers
            .Select(server => (server.Name, Version: server.Metrics?.LabelOf("controlplane_build_info") ?? ""))
            .Concat(survey.Nodes.Select(one => (Name: $"node {one.Name}",
                Version: one.Node.Text("status", "nodeInfo", "kubeletVersion").TrimStart('v'))))
            .Where(host => host.Version.Length > 0).GroupBy(host => host.Version, host => host.Name).ToList();
        if (versions.Count < 2) yield break;
        var listed = versions.Select(hosts =>
            $"{hosts.Key} on {hosts.First()}{(hosts.Count() > 1 ? $" and {hosts.Count() - 1} more" : "")}");
        yield return new("the cluster", $"runs {versions.Count} versions",
            "finish the upgrade: first the servers, then the agents")
        {
            Detail = $"versions differ: {string.Join("; ", listed)}",
            Delay = RolloutTime,
        };
    }

    private static IEnumerable<Symptom> Settings(ClusterSurvey survey)
    {
        var flags =
            from server in survey.Servers
            from setting in server.Metrics?.Series(Checksums) ?? []
            let isUnset = setting.Value == 0 || FlagsOf(server, isSet: false).Contains(setting.Label)
            group (server.Name, Checksum: setting.Value, IsUnset: isUnset) by setting.Label;
        foreach (var flag in flags)
        {
            var values = flag.GroupBy(server => server.Checksum).ToList();
            if (values.Count < 2) continue;
            var listed = values.Select(servers =>
                $"{(servers.All(server => server.IsUnset) ? "unset" : "one value")} on "
                + string.Join(", ", servers.Select(server => server.Name)));
            var isBackup = flag.Key.Contains("backup", StringComparison.Ordinal);
            yield return new($"--{flag.Key}", "differs between the servers",
                $"restart the servers with the same value{(isBackup ? ", or run `controlplane backup setup`" : "")}")
            {
                Key = flag.Key,
                Detail = $"--{flag.Key} differs: {string.Join("; ", listed)}",
                Severity = Symptom.ErrorIf(isBackup),
                Delay = RolloutTime,
            };
        }
    }

    // The rule above compares the values of those that have a checksum.
    private static IEnumerable<Symptom> MissingSettings(ClusterSurvey survey)
    {
        var compared = survey.ServerMetrics.SelectMany(page => page.Series(Checksums), (_, series) => series.Label);
        var used = survey.Servers.SelectMany(server => FlagsOf(server, isSet: true)).Except(compared).ToHashSet();
        foreach (var server in survey.Servers)
        {
            var missing = FlagsOf(server, isSet: false).Where(used.Contains).Order(StringComparer.Ordinal).ToList();
            if (missing.Count == 0) continue;
            yield return new(server.Name, $"lacks settings that another server has: --{string.Join(", --", missing)}",
                "unless that is intended, set them there too: in /etc/default/controlplane-server, and then run "
                    + "`controlplane setup`");
        }
    }

    private static IEnumerable<string> FlagsOf(Surveyed server, bool isSet) =>
        from flag in server.Metrics?.Series(Presence) ?? []
        where flag.Value == (isSet ? 1 : 0)
        select flag.Label;

    private static IEnumerable<Symptom> Held(ClusterSurvey survey)
    {
        if (!survey.Hold.IsHeld || StorageRules.IsHeld(survey.Foremost)) yield break;
        yield return new("all CronJobs and Workflows", "are held",
            $"suspend what must not repeat, then run: {ScheduleHold.ReleaseCommand}");
    }

    private static IEnumerable<Symptom> HoldNotChecked(ClusterSurvey survey) =>
        survey.Hold.Error is { } error ? [ObjectReads.NotChecked(survey.HasLeader ? error : null)] : [];
}
