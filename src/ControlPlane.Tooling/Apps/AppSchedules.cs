using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Platform;

namespace ControlPlane.Tooling.Apps;

/// <summary>The CronJobs that run an app's scheduled commands on its current release.</summary>
internal static class AppSchedules
{
    public const string Section = "schedules";

    // A run that hangs would otherwise suppress all later ones.
    private const int RunSecondsMax = 24 * 60 * 60;

    /// <summary>Returns the command of a schedule, or null if there is none of that name.</summary>
    public static string? CommandOf(AppVersion app, string name) =>
        app.Settings.Document.TextOrNull(Section, name, "command");

    public static IEnumerable<JsonObject> NewObjects(AppVersion app) =>
        NamesOf(app).Select(name => CronJobOf(app, name, null));

    /// <summary>Returns the promoted version with the source's schedules, which belong to the code.</summary>
    public static AppVersion ForPromotion(AppVersion promoted, AppVersion source)
    {
        var settings = promoted.Settings.With(Section, source.Settings.Document.Object(Section));
        foreach (var name in NamesOf(source))
        {
            if (source.Settings.Of(name) is not { } own) continue;
            settings.Document.ObjectOrNew("processes")[name] = own.DeepClone();
        }

        return promoted with { Settings = settings };
    }

    /// <summary>Finds name clashes, invalid values and missing permissions before anything changes.</summary>
    public static Task ValidateAsync(AppStore store, AppVersion app, CancellationToken stop) =>
        WriteAsync(store, app, stop, isDryRun: true);

    /// <summary>Call it after the release's commit, so that no schedule runs a version that fails.</summary>
    public static async Task SyncAsync(AppStore store, AppVersion app, TerminalWriter output, CancellationToken stop)
    {
        // An app that has never had a schedule needs no access to CronJobs.
        if (!(await store.ReleasesAsync(stop)).Exists(release => NamesOf(release.Version).Any())) return;
        await WriteAsync(store, app, stop, isDryRun: false);
        foreach (var name in NamesOf(app))
        {
            var schedule = app.Settings.Document.Text(Section, name, "schedule");
            output.WriteLine($"{name}: cronjob/{app.NameOf(name)} runs at \"{schedule}\"");
        }

        foreach (var job in await store.ListAsync(CronJob.Resource, stop))
        {
            // A user's own CronJob may have the app's label, or be a copy under another name.
            var name = job.ToDocument().Text("metadata", "labels", AppLabels.Schedule);
            if (job.Name != app.NameOf(name) || NamesOf(app).Contains(name)) continue;
            await store.DeleteAsync(job.Key, stop);
            output.WriteLine($"Deleted cronjob/{job.Name}, whose schedule is not in {AppSettings.FileName}");
        }
    }

    private static IEnumerable<string> NamesOf(AppVersion app) =>
        (app.Settings.Document.Object(Section) ?? []).Select(schedule => schedule.Key);

    private static async Task WriteAsync(AppStore store, AppVersion app, CancellationToken stop, bool isDryRun)
    {
        foreach (var name in NamesOf(app))
        {
            var key = store.KeyOf(CronJob.Resource, app.NameOf(name));
            await store.WriteAsync(key, existing => CronJobOf(app, name, existing), stop, isDryRun);
        }
    }

    // A user's edits outside the pod template stay, such as `suspend`.
    private static JsonObject CronJobOf(AppVersion app, string name, JsonObject? existing)
    {
        var job = existing ?? JsonNode.Parse($$"""
            {"apiVersion": "batch/v1", "kind": "CronJob", "spec": {"concurrencyPolicy": "Forbid",
              "jobTemplate": {"spec": {"backoffLimit": 0, "activeDeadlineSeconds": {{RunSecondsMax}} } } } }
            """)!.AsObject();
        job.Metadata()["name"] = app.NameOf(name);
        job.Metadata()["namespace"] = app.Namespace;
        var settings = app.Settings.Document.Object(Section, name);
        var spec = job.ObjectOrNew("spec");
        spec["schedule"] = settings.Text("schedule");
        spec["timeZone"] = settings.TextOrNull("timeZone") ?? "UTC";

        // With the process label, `app logs` shows the runs.
        var pod = app.OneOffTemplate(name, settings.Text("command"));
        pod.Metadata().ObjectOrNew("labels")[AppLabels.Process] = name;
        var jobTemplate = spec.ObjectOrNew("jobTemplate");
        jobTemplate.ObjectOrNew("spec")["template"] = pod;
        foreach (var labeled in (JsonObject[])[job, jobTemplate, pod])
        {
            var labels = labeled.Metadata().ObjectOrNew("labels");
            labels[AppLabels.App] = app.Name;
            labels[AppLabels.Schedule] = name;
        }

        return job;
    }
}
