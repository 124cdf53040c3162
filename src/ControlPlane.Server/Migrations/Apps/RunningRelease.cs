using System.Text.Json.Nodes;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Server.Migrations.Apps;

/// <summary>
/// Finds an app's releases by its workloads, because the right to write ConfigMaps suffices to add a record. Pure.
/// </summary>
/// <param name="workloads">Its Deployments, ReplicaSets, CronJobs and Jobs.</param>
internal sealed class RunningRelease(List<JsonObject> workloads)
{
    /// <summary>Returns those to trust, which end in the current one.</summary>
    /// <param name="records">Oldest first.</param>
    public List<AppRelease> Among(List<AppRelease> records)
    {
        // A rollback runs no migration, and users may have edited the workloads.
        var running = records.FindAll(one => IsRunning(one.Version));
        var migrated = running.FindLast(one => HasMigrated(one.Version));
        var current = running.FindLast(one => migrated is null || MigrationOf(one) == MigrationOf(migrated))
            ?? records.FindLast(one => HasRun(one.Version));
        if (current is null) return [];

        // A Deployment's history may be shorter than the list of releases, whose records are immutable.
        var oldest = records.Find(one => HasRun(one.Version)) ?? current;
        return records.FindAll(one => one == current || (one.Number < current.Number && HasRun(one.Version))
            || (one.Number < oldest.Number && string.CompareOrdinal(one.Time, oldest.Time) <= 0));
    }

    private static string? MigrationOf(AppRelease release) =>
        release.Version.Processes.GetValueOrDefault(Procfile.Release);

    private static JsonObject? TemplateOf(JsonObject? workload) =>
        workload.Object("spec", "template") ?? workload.Object("spec", "jobTemplate", "spec", "template");

    private static string VersionIn(JsonObject? workload) =>
        TemplateOf(workload).Text("metadata", "annotations", AppVersion.VersionAnnotation);

    private JsonObject? Find(string kind, string name) =>
        workloads.Find(one => one.Text("kind") == kind && one.Text("metadata", "name") == name);

    private bool IsRunning(AppVersion version) =>
        (version.LongRunning.Any() || version.Settings.Schedules.Count > 0)
        && version.LongRunning.All(process => Find("Deployment", version.NameOf(process)) is { } found
            && VersionIn(found) == version.VersionOf(process)
            && TemplateOf(found).Number("spec", "securityContext", "runAsUser") == version.UserId)
        && version.Settings.Schedules.All(schedule => VersionIn(Find("CronJob", version.NameOf(schedule.Name)))
            == VersionIn(AppSchedules.CronJobOf(version, schedule, null)));

    private bool HasMigrated(AppVersion version) => !version.Processes.ContainsKey(Procfile.Release)
        || VersionIn(Find("Job", version.NameOf(Procfile.Release))) == version.VersionOf(Procfile.Release);

    private bool HasRun(AppVersion version)
    {
        var present = version.LongRunning.Where(one => Find("Deployment", version.NameOf(one)) is not null).ToList();
        return present.Count > 0 && present.Select(version.VersionOf).All(workloads.Select(VersionIn).Contains);
    }
}
