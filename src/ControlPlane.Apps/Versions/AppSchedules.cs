using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Versions;

/// <summary>The CronJobs that run an app's scheduled commands on its current release. Pure.</summary>
internal static class AppSchedules
{
    // A run that hangs would otherwise suppress all later ones.
    private const int RunSecondsMax = 24 * 60 * 60;

    public static IEnumerable<JsonObject> NewObjects(AppVersion app) =>
        app.Settings.Schedules.Select(schedule => CronJobOf(app, schedule, null));

    /// <summary>Returns the promoted version with the source's schedules, which belong to the code.</summary>
    public static AppVersion ForPromotion(AppVersion promoted, AppVersion source)
    {
        var settings = promoted.Settings.WithSchedules(source.Settings.Schedules);
        foreach (var schedule in source.Settings.Schedules)
        {
            var own = source.Settings.Of(schedule.Name);
            if (own.IsDeclared) settings = settings.WithProcess(schedule.Name, own);
        }

        return promoted with { Settings = settings };
    }

    /// <param name="existing">Modified and returned. Edits outside the pod template stay.</param>
    public static JsonObject CronJobOf(AppVersion app, ScheduleSettings settings, JsonObject? existing)
    {
        var name = settings.Name;
        var job = existing ?? JsonNode.Parse($$"""
            {"apiVersion": "batch/v1", "kind": "CronJob", "spec": {"concurrencyPolicy": "Forbid",
              "jobTemplate": {"spec": {"backoffLimit": 0, "activeDeadlineSeconds": {{RunSecondsMax}} } } } }
            """)!.AsObject();
        job.Metadata()["name"] = app.NameOf(name);
        job.Metadata()["namespace"] = app.Namespace;
        var spec = job.ObjectOrNew("spec");
        spec["schedule"] = settings.Schedule;
        spec["timeZone"] = settings.TimeZone;

        // With the process label, `app logs` shows the runs.
        var pod = app.OneOffTemplate(name, settings.Command);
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
