using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Surveys;

/// <summary>The rules about the backup storage, and a cluster that may not write to it (ADR 245).</summary>
internal static class StorageRules
{
    private const string Problem = "controlplane_backup_directory_problem";
    private const string Checksum = "controlplane_backup_directory_checksum";

    public static SurveyRule[] All { get; } =
    [
        SurveyRule.OfHosts("backup-directory", DoctorCheck.Backup, OfDirectory),
        SurveyRule.OfServers("backup-directories", DoctorCheck.Backup, Differing),
        SurveyRule.OfLeader("held", DoctorCheck.Schedules, Held),
    ];

    public static bool IsHeld(Scrape? server) => server?["controlplane_cluster_held"] == 1;

    private static IEnumerable<Symptom> Held(Scrape leader)
    {
        if (!IsHeld(leader)) yield break;
        yield return new("the cluster", "is held: only databases run, and nothing is backed up or posted",
            $"unless this is a rehearsal, run: {ClusterHold.ResumeCommand}")
        {
            Severity = ProblemSeverity.Error,
            Delay = TimeSpan.Zero,
        };
    }

    private static IEnumerable<Symptom> OfDirectory(string server, Scrape metrics)
    {
        var causes = metrics.Series(Problem).Select(series => series.Label).ToList();
        var subject = $"the backup directory of {server}";
        if (causes.Contains("hung"))
        {
            yield return new(subject, "does not respond", "check its mount") { Severity = ProblemSeverity.Error };
        }
        else if (causes.Contains("mount"))
        {
            yield return new(subject, "lacks its mount, or is not that of the other servers",
                "mount it, or if it is the right directory, create the file .controlplane-storage in it")
            {
                Severity = ProblemSeverity.Error,
            };
        }
        else if (causes.Contains("store"))
        {
            yield return new(subject, "is on the file system of its store",
                "mount other storage there, or give `controlplane backup setup` another location");
        }
    }

    private static IEnumerable<Symptom> Differing(ClusterSurvey survey)
    {
        var groups = survey.Servers.Where(server => server.Metrics?[Checksum] is not null)
            .GroupBy(server => server.Metrics![Checksum], server => server.Name).ToList();
        if (groups.Count < 2) yield break;
        var listed = groups.Select(servers => $"one on {string.Join(", ", servers)}");
        yield return new("the backup directory", "differs between the servers", "mount the same storage on each")
        {
            Detail = $"the backup directory differs: {string.Join("; ", listed)}",
            Severity = ProblemSeverity.Error,
        };
    }
}
