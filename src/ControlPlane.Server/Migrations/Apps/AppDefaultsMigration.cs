using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Server.Migrations.Apps;

/// <summary>
/// Gives the apps with older defaults those that need no restart: nightly backups of their volumes, and the marks of
/// their CronJobs. They get the others at their next release.
/// </summary>
internal static class AppDefaultsMigration
{
    private const int NamedAppsMax = 5;

    /// <summary>Handles all namespaces. Idempotent.</summary>
    /// <exception cref="ApiException">A write was rejected. All other apps were migrated first.</exception>
    public static async Task RunAsync(IResourceClient client, CancellationToken stop)
    {
        var stored = await client.ListAsync(ConfigMap.Resource, new(null, $"{AppLabels.App},{AppRelease.Label}"), stop);
        var releases = stored.Items.Select(ReadOrNull).OfType<AppRelease>();
        var rejections = new List<string>();
        foreach (var history in releases.GroupBy(release => (release.Version.Namespace, release.Version.Name)))
        {
            var app = history.MaxBy(release => release.Number)!.Version;
            if (app.Flags.GetValueOrDefault(DefaultsMarkers.Flag) == DefaultsMarkers.Current) continue;
            var store = new AppStore(client, app.Namespace, app.Name);
            try
            {
                await ScheduleBackupsAsync(store, app, stop);
                await MarkSchedulesAsync(store, app, stop);
            }
            catch (ApiException rejection)
            {
                rejections.Add($"app {app.Namespace}/{app.Name}: {rejection.Message}");
            }
        }

        if (rejections.Count > 0) throw ApiErrors.NotNow(string.Join("; ", rejections.Take(NamedAppsMax)));
    }

    /// <returns>Null if it is not a valid release.</returns>
    public static AppRelease? ReadOrNull(ResourceObject stored)
    {
        try
        {
            // The settings are parsed only when they are read.
            var release = AppRelease.Of(stored);
            _ = AppVolume.AllOf(release.Version);
            _ = release.Version.Settings.Schedules;
            return release;
        }
        catch (Exception invalid) when (invalid is UserException or FormatException or InvalidOperationException)
        {
            // Any tenant can give a ConfigMap these labels. The app's commands report it.
            return null;
        }
    }

    private static async Task ScheduleBackupsAsync(AppStore store, AppVersion app, CancellationToken stop)
    {
        // A release has already applied any value of `backup`.
        var names = AppVolume.AllOf(app)
            .Where(volume => volume is { IsExternal: false, IsBackupDisabled: false, BackupSchedule: null })
            .Select(volume => volume.Claim).ToHashSet();
        if (names.Count == 0) return;
        foreach (var claim in await store.Client.ListAsync<PersistentVolumeClaim>(new(app.Namespace), stop))
        {
            if (!names.Contains(claim.Metadata.Name) || DisposableClaims.Includes(claim.Metadata)) continue;
            if (!await store.IsLocalAsync(claim, stop)) continue;
            await EditAsync(store, claim.ToKey(), AddSchedule, stop);
        }

        static void AddSchedule(JsonObject claim) =>
            claim.Metadata().ObjectOrNew("annotations")[LocalVolumeAnnotations.BackupSchedule]
                ??= SettingDefaults.VolumeBackup;
    }

    private static async Task MarkSchedulesAsync(AppStore store, AppVersion app, CancellationToken stop)
    {
        if (app.Settings.Schedules.Count == 0) return;
        var jobs = await store.Client.ListAsync(CronJob.Resource, new(app.Namespace, AppLabels.Schedule), stop);
        foreach (var job in jobs.Items)
        {
            var schedule = app.Settings.Schedules.FirstOrDefault(one => app.NameOf(one.Name) == job.Name);
            if (schedule is null || job.ToDocument().Text("metadata", "labels", AppLabels.App) != app.Name) continue;
            await EditAsync(store, job.Key, document => AppSchedules.AddMarks(schedule, document), stop);
        }
    }

    /// <summary>Changes an object, unless it is gone.</summary>
    public static async Task EditAsync(
        AppStore store, ResourceKey key, Action<JsonObject> edit, CancellationToken stop)
    {
        await store.Client.RetryOnConflictAsync(key, WriteOnceAsync, stop);

        async Task<ResourceObject?> WriteOnceAsync(ResourceObject? stored)
        {
            if (stored is null) return null;
            var document = stored.ToDocument();
            edit(document);
            if (JsonNode.DeepEquals(document, stored.ToDocument())) return stored;
            return await store.Client.UpdateAsync(key, null, JsonBytes.Of(document), WriteQuery.Default, stop)
                .OrNullIfNotFound();
        }
    }
}
