using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>The rules about the backups of the cluster, and about the data of its claims.</summary>
internal static class BackupRules
{
    private const string LastSuccess = "controlplane_backup_last_success_timestamp_seconds";
    private const string Stale = "controlplane_volume_backup_stale", Missing = "controlplane_volume_backup_missing";
    private const string Checked = "controlplane_volume_backup_checked";
    private const string NodeDeleted = "controlplane_volume_node_deleted";
    private const string AboveSize = "controlplane_volume_above_size";
    private const string ArchiveFailing = "controlplane_database_archive_failing";
    private const string ReadError = "read the error: kubectl get configmap -n kube-system controlplane-backup -o yaml";

    // A missed backup starts at once, and a failed one is retried within five minutes.
    private static readonly TimeSpan CatchUpTime = TimeSpan.FromMinutes(10);

    // The time that the owner of a new claim has to give it a schedule.
    private static readonly TimeSpan SetupTime = TimeSpan.FromHours(1);

    public static SurveyRule[] All { get; } =
    [
        SurveyRule.OfLeader("claim-backup", DoctorCheck.Backup, OfClaims, HasStateOf),
        SurveyRule.ForDoctorOnly("claim-backup-failed", DoctorCheck.Backup, FailedClaims,
            because: "BackupProblems reports it without waiting for a survey"),
        SurveyRule.OfLeader("wal-archive", DoctorCheck.Backup, FailingArchives,
            (leader, _) => leader[Checked] == 1 && leader.IsComplete(ArchiveFailing)),
        SurveyRule.OfLeader("claim-node", DoctorCheck.Disks, StrandedClaims,
            (leader, _) => leader[Checked] == 1 && leader.IsComplete(NodeDeleted)),
        SurveyRule.OfLeader("claim-size", DoctorCheck.Disks, OverfullClaims,
            (leader, _) => leader[Checked] == 1 && leader.IsComplete(AboveSize)),
        SurveyRule.ForDoctorOnly("database-scripts", DoctorCheck.Versions, OutdatedDatabases,
            because: "it is a step of an upgrade, of which every deploy warns too"),
        SurveyRule.OfLeader("backup", DoctorCheck.Backup, OfCluster),
        SurveyRule.ForDoctorOnly("backup-failed", DoctorCheck.Backup, Failed,
            because: "ServerProblems reports it without waiting for a survey"),
    ];

    private static IEnumerable<Symptom> OfCluster(Scrape server)
    {
        if (server[LastSuccess] is not { } last)
        {
            yield return new("the cluster", "has no backup schedule",
                "run `controlplane backup setup`; see docs/operations/backup.md")
            {
                Detail = "no backups are scheduled",
            };
        }
        else if (IsStale(server))
        {
            var symptom = last == 0 ? new Symptom("no backup", "has succeeded yet", ReadError)
                : new Symptom("the last backup", $"is {(server.Now - last) / 3600:0.#} hours old", ReadError);
            yield return symptom with { Severity = ProblemSeverity.Error, Delay = CatchUpTime };
        }
    }

    private static IEnumerable<Symptom> Failed(ClusterSurvey survey)
    {
        if (survey.Foremost is not { } server || IsStale(server)) yield break;
        if (server["controlplane_backup_failing"] == 1) yield return new("the latest backup", "failed", ReadError);
    }

    private static bool IsStale(Scrape server) =>
        server.Now - server[LastSuccess] > 2 * server["controlplane_backup_interval_seconds"];

    private static IEnumerable<Symptom> OfClaims(Scrape leader)
    {
        foreach (var claim in ClaimsWith(leader, Stale))
        {
            yield return new($"claim {claim}", "has missed two scheduled backups", ReadMessageOf(claim))
            {
                Key = claim,
                Severity = ProblemSeverity.Error,
                Delay = CatchUpTime,
            };
        }

        foreach (var claim in ClaimsWith(leader, Missing))
        {
            yield return new($"claim {claim}", "has no backup schedule, and no backup of the last week",
                $"kubectl annotate pvc -n {claim.Replace('/', ' ')} controlplane.dev/backup-schedule=@daily "
                + $"(or {DisposableClaims.Annotation}=true, if it needs no backup)")
            {
                Key = claim,
                Delay = SetupTime,
            };
        }
    }

    private static IEnumerable<Symptom> FailingArchives(Scrape leader) =>
        ClaimsWith(leader, ArchiveFailing).Select(claim => new Symptom($"claim {claim}",
            "cannot be recovered to the present", $"read the events: kubectl describe pvc -n {claim.Replace('/', ' ')}")
        {
            Key = claim,
            Delay = CatchUpTime,
        });

    private static IEnumerable<Symptom> StrandedClaims(Scrape leader) =>
        ClaimsWith(leader, NodeDeleted).Select(claim => new Symptom($"claim {claim}", "is on a node that was deleted",
            $"bring the host back, or run: {LostClaims.RestoreCommandOf(claim)}")
        {
            Key = claim,
            Severity = ProblemSeverity.Error,
        });

    private static IEnumerable<Symptom> OverfullClaims(Scrape leader) =>
        ClaimsWith(leader, AboveSize).Select(claim => new Symptom($"claim {claim}", "has more data than its size",
            "check that its node's disk has room, and raise `size` in Appfile.yaml, or the claim's request")
        {
            Key = claim,
        });

    private static IEnumerable<Symptom> OutdatedDatabases(ClusterSurvey survey)
    {
        if (survey.Foremost is not { } leader) yield break;
        foreach (var name in ClaimsWith(leader, "controlplane_database_outdated"))
        {
            if (name.Split('/') is not [var team, var app, var engine]) continue;
            yield return new($"{engine} of app {team}/{app}", "has old scripts, so a second pod would corrupt its data",
                $"controlplane app db restart {engine} -a {app} -n {team}");
        }
    }

    private static IEnumerable<Symptom> FailedClaims(ClusterSurvey survey) => survey.Foremost is not { } leader ? [] :
        from claim in ClaimsWith(leader, "controlplane_volume_backup_failing").Except(ClaimsWith(leader, Stale))
        select new Symptom($"the latest backup of claim {claim}", "failed or is incomplete", ReadMessageOf(claim));

    // A new leader has no series until it has checked the claims.
    private static bool HasStateOf(Scrape leader, string claim) => leader.Series(Stale).Contains((claim, 0))
        || (leader[Checked] == 1
            && leader.IsComplete(Stale) && leader.IsComplete(Missing));

    private static IEnumerable<string> ClaimsWith(Scrape leader, string metric) =>
        leader.Series(metric).Where(series => series.Value == 1).Select(series => series.Label);

    private static string ReadMessageOf(string claim) =>
        $"read the message: kubectl get volumebackups -n {claim.Split('/')[0]}";
}
