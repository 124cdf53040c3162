using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Deployments;

namespace ControlPlane.Apps.Versions;

/// <summary>The CronJobs that run an app's scheduled commands on its current release. Pure.</summary>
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

    public static IEnumerable<string> NamesOf(AppVersion app) =>
        (app.Settings.Document.Object(Section) ?? []).Select(schedule => schedule.Key);

    /// <param name="existing">Modified and returned. Edits outside the pod template stay.</param>
    public static JsonObject CronJobOf(AppVersion app, string name, JsonObject? existing)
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
