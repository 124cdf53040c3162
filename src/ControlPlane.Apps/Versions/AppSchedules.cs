using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Apps.Settings;

namespace ControlPlane.Apps.Versions;

/// <summary>The CronJobs that run an app's scheduled commands on its current release. Pure.</summary>
internal static class AppSchedules
{
    // On the Job's template: what a release has set. Only that is reset, so that a user's edits stay.
    private const string AppliedAnnotation = "controlplane.dev/schedule-settings";

    private const string Retries = "retries", Timeout = "timeout", ClockChanges = "dst";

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
              "jobTemplate": {"spec": {"backoffLimit": 0,
                "activeDeadlineSeconds": {{SettingDefaults.ScheduleSeconds}} } } } }
            """)!.AsObject();
        job.Metadata()["name"] = app.NameOf(name);
        job.Metadata()["namespace"] = app.Namespace;
        var spec = job.ObjectOrNew("spec");
        spec["schedule"] = settings.Schedule;
        spec["timeZone"] = settings.TimeZone;

        // With the process label, `app logs` shows the runs.
        var pod = app.OneOffTemplate(name, settings.Command);
        pod.Metadata().ObjectOrNew("labels")[AppLabels.Process] = name;
        MarkForDrain(settings, pod);
        var jobTemplate = spec.ObjectOrNew("jobTemplate");
        jobTemplate.ObjectOrNew("spec")["template"] = pod;
        foreach (var labeled in (JsonObject[])[job, jobTemplate, pod])
        {
            var labels = labeled.Metadata().ObjectOrNew("labels");
            labels[AppLabels.App] = app.Name;
            labels[AppLabels.Schedule] = name;
        }

        ApplyLimits(settings, job, jobTemplate);
        return job;
    }

    /// <summary>Adds the marks for drains and for changes of the clocks to a CronJob, and changes no limit.</summary>
    public static void AddMarks(ScheduleSettings settings, JsonObject job)
    {
        var jobTemplate = job.ObjectOrNew("spec").ObjectOrNew("jobTemplate");
        MarkForDrain(settings, jobTemplate.ObjectOrNew("spec").ObjectOrNew("template"));
        if (!HasFixedLocalTime(settings)) return;
        job.Metadata().ObjectOrNew("annotations")[CronClock.ClockChangesAnnotation] ??= CronClock.Once;
        var annotations = jobTemplate.Metadata().ObjectOrNew("annotations");
        var applied = annotations.Text(AppliedAnnotation).Split(',', StringSplitOptions.RemoveEmptyEntries);
        annotations[AppliedAnnotation] = string.Join(',', applied.Union([ClockChanges]));
    }

    private static void MarkForDrain(ScheduleSettings settings, JsonObject pod)
    {
        if (settings.Retries > 0) return;
        pod.Metadata().ObjectOrNew("annotations")[FinishBeforeDrain.Annotation] ??= "true";
    }

    private static void ApplyLimits(ScheduleSettings settings, JsonObject job, JsonObject jobTemplate)
    {
        var before = jobTemplate.Text("metadata", "annotations", AppliedAnnotation).Split(',');
        var applied = new List<string>();
        Apply(Retries, "backoffLimit", settings.Retries, byDefault: 0);
        Apply(Timeout, "activeDeadlineSeconds", settings.TimeoutSeconds, SettingDefaults.ScheduleSeconds);
        if (HasFixedLocalTime(settings))
        {
            job.Metadata().ObjectOrNew("annotations")[CronClock.ClockChangesAnnotation] ??= CronClock.Once;
            applied.Add(ClockChanges);
        }
        else if (before.Contains(ClockChanges))
        {
            job.Object("metadata", "annotations")?.Remove(CronClock.ClockChangesAnnotation);
        }

        if (applied.Count == 0) jobTemplate.Object("metadata", "annotations")?.Remove(AppliedAnnotation);
        else jobTemplate.Metadata().ObjectOrNew("annotations")[AppliedAnnotation] = string.Join(',', applied);

        void Apply(string setting, string field, long? value, long byDefault)
        {
            if (value is not null) applied.Add(setting);
            if (value is not null || before.Contains(setting)) jobTemplate["spec"]![field] = value ?? byDefault;
        }
    }

    // As in Vixie's cron. A schedule that runs all the time must not pause for the repeated hour.
    private static bool HasFixedLocalTime(ScheduleSettings settings)
    {
        if (settings.TimeZone == SettingDefaults.TimeZone) return false;
        var fields = settings.Schedule.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
        if (fields is not [var minutes, var hours, _, ..]) return fields is [not "@hourly"];
        return !minutes.Contains('*') && hours.All(letter => char.IsAsciiDigit(letter) || letter == ',');
    }
}
