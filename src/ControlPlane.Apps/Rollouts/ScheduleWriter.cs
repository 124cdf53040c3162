using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Apps.Locking;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;

namespace ControlPlane.Apps.Rollouts;

/// <summary>Creates, updates and deletes the CronJobs of <see cref="AppSchedules"/>.</summary>
internal static class ScheduleWriter
{
    /// <summary>Finds name clashes, invalid values and missing permissions before anything changes.</summary>
    public static Task ValidateAsync(AppStore store, AppVersion app, CancellationToken stop) =>
        WriteAsync(store, app, stop, isDryRun: true);

    /// <summary>Records what the commit changes, so that the controller can finish for a lost client.</summary>
    public static async Task PrepareCommitAsync(
        AppStore store, AppRelease release, ReleaseLock held, CancellationToken stop)
    {
        var app = release.Version;
        if (app.Settings.Schedules.Count == 0 && !HasSchedules(await store.ReleasesAsync(stop))) return;
        foreach (var schedule in app.Settings.Schedules)
        {
            await held.KeepAsync(stop);
            var existing = await store.FindOwnAsync(store.KeyOf(CronJob.Resource, app.NameOf(schedule.Name)), stop);
            var wanted = AppSchedules.CronJobOf(app, schedule, existing?.ToDocument());
            wanted["spec"]!["suspend"] = true;
            if (existing is null) await CreateAsync(wanted, PendingAction.NewSchedule);
            else if (await StageAsync(wanted) is { } source) await RecordAsync(existing.Name, new CopySchedule(source));
        }

        foreach (var name in await ObsoleteAsync(store, app, stop)) await RecordAsync(name, PendingAction.Obsolete);

        // As an object, and unlike an annotation, the new template passes admission with the user's permissions.
        async Task<string?> StageAsync(JsonObject wanted)
        {
            var staged = store.NewObject("batch/v1", "CronJob", "");
            staged.Metadata().Remove("name");
            staged.Metadata()["generateName"] = "next-schedule-";
            staged["spec"] = wanted["spec"]!.DeepClone();
            try
            {
                return await CreateAsync(staged, PendingAction.ScheduleSource);
            }
            catch (ApiException denied) when (denied.Status.Code == 403)
            {
                // A quota has no room for it, so only SyncAsync updates this schedule.
                return null;
            }
        }

        async Task<string> CreateAsync(JsonObject job, PendingAction action) =>
            (await store.CreateAsync(CronJob.Resource, held.WithPending(job, release.ObjectName, action), stop)).Name;

        Task RecordAsync(string name, PendingAction action) => store.WriteAsync(store.KeyOf(CronJob.Resource, name),
            job =>
            {
                if (job is null) throw new UserException($"cronjob/{name} was deleted during the release; try again");
                return held.WithPending(job, release.ObjectName, action);
            }, stop);
    }

    /// <summary>Call it after the release's commit, so that no schedule runs a version that fails.</summary>
    public static async Task SyncAsync(AppStore store, AppVersion app, TerminalWriter output, CancellationToken stop)
    {
        var releases = await store.ReleasesAsync(stop);
        if (!HasSchedules(releases)) return;
        await WriteAsync(store, app, stop, isDryRun: false);
        foreach (var schedule in app.Settings.Schedules)
        {
            var job = await store.Client.GetAsync(store.KeyOf(CronJob.Resource, app.NameOf(schedule.Name)), stop);
            output.WriteLine(Describe(schedule.Name, job.ToDocument()));
        }

        foreach (var name in await ObsoleteAsync(store, app, stop))
        {
            await store.DeleteAsync(store.KeyOf(CronJob.Resource, name), stop);
        }

        var former = releases.SkipLast(1).LastOrDefault()?.Version.Settings.Schedules ?? [];
        output.WriteLines(former.Where(one => app.Settings.FindSchedule(one.Name) is null)
            .Select(one => $"Deleted cronjob/{app.NameOf(one.Name)}, whose schedule is not in {Appfile.FileName}"));
    }

    /// <summary>Suspends or resumes a schedule. Like a process's count, this outlasts releases.</summary>
    public static async Task SuspendAsync(
        AppStore store, AppVersion app, string name, bool isSuspended, TerminalWriter output, CancellationToken stop)
    {
        var key = store.KeyOf(CronJob.Resource, app.NameOf(name));
        var written = await store.WriteAsync(key, job =>
        {
            if (job is null) throw new UserException($"cronjob/{key.Name} is missing; deploy again");
            job.ObjectOrNew("spec")["suspend"] = isSuspended;
            return job;
        }, stop);
        output.WriteLine(Describe(name, written.ToDocument()));
        if (!isSuspended) return;
        output.WriteLines(written.ToDocument().Items("status", "active").Select(run =>
            $"{name}: job/{run.Text("name")} is still running; `controlplane app status` shows when it has ended"));
    }

    private static string Describe(string name, JsonObject job)
    {
        // A new schedule is suspended only until its release has finished.
        var isSuspended = job.Flag("spec", "suspend") == true
            && PendingRecord.Read(job)?.Action != PendingAction.NewSchedule;
        var state = isSuspended ? $"is suspended; `controlplane app scale {name}=1` resumes it"
            : $"runs at \"{job.Text("spec", "schedule")}\"";
        return $"{name}: cronjob/{job.Text("metadata", "name")} {state}";
    }

    // An app that has never had a schedule needs no access to CronJobs.
    private static bool HasSchedules(List<AppRelease> releases) =>
        releases.Exists(release => release.Version.Settings.Schedules.Count > 0);

    // A user's own CronJob may have the app's label, or be a copy under another name.
    private static async Task<IEnumerable<string>> ObsoleteAsync(
        AppStore store, AppVersion app, CancellationToken stop) =>
        from job in await store.ListAsync(CronJob.Resource, stop)
        let name = job.ToDocument().Text("metadata", "labels", AppLabels.Schedule)
        where job.Name == app.NameOf(name) && app.Settings.FindSchedule(name) is null
        select job.Name;

    private static async Task WriteAsync(AppStore store, AppVersion app, CancellationToken stop, bool isDryRun)
    {
        foreach (var schedule in app.Settings.Schedules)
        {
            var key = store.KeyOf(CronJob.Resource, app.NameOf(schedule.Name));
            await store.WriteAsync(key, existing => AppSchedules.CronJobOf(app, schedule, existing), stop, isDryRun);
        }
    }
}
