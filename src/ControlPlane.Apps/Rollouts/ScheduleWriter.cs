using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Rollouts;

/// <summary>Creates, updates and deletes the CronJobs of <see cref="AppSchedules"/>.</summary>
internal static class ScheduleWriter
{
    /// <summary>Finds name clashes, invalid values and missing permissions before anything changes.</summary>
    public static Task ValidateAsync(AppStore store, AppVersion app, CancellationToken stop) =>
        WriteAsync(store, app, stop, isDryRun: true);

    /// <summary>Call it after the release's commit, so that no schedule runs a version that fails.</summary>
    public static async Task SyncAsync(AppStore store, AppVersion app, TerminalWriter output, CancellationToken stop)
    {
        // An app that has never had a schedule needs no access to CronJobs.
        var releases = await store.ReleasesAsync(stop);
        if (!releases.Exists(release => release.Version.Settings.Schedules.Count > 0)) return;
        await WriteAsync(store, app, stop, isDryRun: false);
        foreach (var schedule in app.Settings.Schedules)
        {
            output.WriteLine($"{schedule.Name}: cronjob/{app.NameOf(schedule.Name)} runs at \"{schedule.Schedule}\"");
        }

        foreach (var job in await store.ListAsync(CronJob.Resource, stop))
        {
            // A user's own CronJob may have the app's label, or be a copy under another name.
            var name = job.ToDocument().Text("metadata", "labels", AppLabels.Schedule);
            if (job.Name != app.NameOf(name) || app.Settings.FindSchedule(name) is not null) continue;
            await store.DeleteAsync(job.Key, stop);
            output.WriteLine($"Deleted cronjob/{job.Name}, whose schedule is not in {Appfile.FileName}");
        }
    }

    private static async Task WriteAsync(AppStore store, AppVersion app, CancellationToken stop, bool isDryRun)
    {
        foreach (var schedule in app.Settings.Schedules)
        {
            var key = store.KeyOf(CronJob.Resource, app.NameOf(schedule.Name));
            await store.WriteAsync(key, existing => AppSchedules.CronJobOf(app, schedule, existing), stop, isDryRun);
        }
    }
}
