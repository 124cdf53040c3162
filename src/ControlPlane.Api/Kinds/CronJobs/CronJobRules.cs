using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schedules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.CronJobs;

internal sealed class CronJobRules() : KindRules(hasStatus: true, hasGeneration: true)
{
    // A Job's name is the CronJob's plus "-" and ten digits, and must fit in a 63-character label value.
    private const int NameLengthMax = 52;

    public override string PodTemplatePath => "spec.jobTemplate.spec.template";

    public override void Default(JsonObject document)
    {
        var spec = document.ObjectOrNew("spec");
        spec.DefaultText("concurrencyPolicy", "Allow");
        spec.Default("suspend", false);
        if (spec.Object("jobTemplate") is { } template) JobSpecDefaults.ApplyToTemplates(template.ObjectOrNew("spec"));
        spec.Default("successfulJobsHistoryLimit", 3);
        spec.Default("failedJobsHistoryLimit", 1);
    }

    public override void PrepareForUpdate(
        JsonObject updated, JsonObject existing, string? subresource, in WriteContext context)
    {
        base.PrepareForUpdate(updated, existing, subresource, context);
        ScheduleChange.Record(updated, existing, context.Now);
    }

    internal override void Check(ObjectCheck document)
    {
        var name = document.Text("metadata", "name");
        if (name.Length > NameLengthMax)
        {
            document.ChildOrEmpty("metadata").Invalid("name", $"must be no more than {NameLengthMax} characters");
        }
        var spec = document.ChildOrEmpty("spec");
        CheckSchedule(spec);
        CheckScheduleOptions(document);
        spec.Require("concurrencyPolicy");
        spec.NotNegative("successfulJobsHistoryLimit", "failedJobsHistoryLimit");
        JobSpecValidation.ValidateTemplate(spec.ChildOrEmpty("jobTemplate", "spec"));
    }

    /// <summary>Validates the fields and annotations that Workflows share with CronJobs.</summary>
    internal static void CheckScheduleOptions(ObjectCheck document)
    {
        var spec = document.ChildOrEmpty("spec");
        CheckTimeZone(spec);
        spec.NotNegative("startingDeadlineSeconds");
        CheckAnnotation(document, CronClock.ClockChangesAnnotation, CronClock.Once);
        CheckAnnotation(document, CronClock.MissedRunsAnnotation, [.. Enum.GetNames<MissedRuns>()]);
    }

    public override ImmutableArray<TableCell> Cells(JsonObject document, DateTimeOffset now)
    {
        var template = document.At("spec", "jobTemplate", "spec", "template", "spec");
        return
        [
            Cell.Name(document),
            document.Text("spec", "schedule"),
            Cell.OrNone(document.Text("spec", "timeZone")),
            document.Flag("spec", "suspend") == true ? "True" : "False",
            document.Count("status", "active"),
            document.TryGetTime(out _, "status", "lastScheduleTime")
                ? Cell.Since(document, now, "status", "lastScheduleTime")
                : Cell.None,
            Cell.Age(document, now),
            Cell.ContainerNames(template),
            Cell.Images(template),
            Cell.Selector(document.At("spec", "jobTemplate", "spec", "selector")),
            Cell.OrNone(NextRuns(document, now)),
        ];
    }

    private static string NextRuns(JsonObject document, DateTimeOffset now)
    {
        if (document.Flag("spec", "suspend") == true) return "";
        if (!document.TryGetTime(out var anchor, "status", "lastScheduleTime"))
        {
            document.TryGetTime(out anchor, "metadata", "creationTimestamp");
        }

        return CronClock.Of(document, anchor, anchor)?.Preview(now) ?? "";
    }

    private static void CheckAnnotation(ObjectCheck document, string name, params string[] values)
    {
        var metadata = document.ChildOrEmpty("metadata");
        if (metadata.Value.TextOrNull("annotations", name) is not { } value || values.Contains(value)) return;
        metadata.NotSupported(("annotations", name), value, values);
    }

    private static void CheckSchedule(ObjectCheck spec)
    {
        if (!spec.Value.TryGetText(out var schedule, "schedule")) spec.Required("schedule");
        else if (!CronSchedule.TryParse(schedule, out _, out var problem)) spec.Invalid("schedule", problem);
    }

    private static void CheckTimeZone(ObjectCheck spec)
    {
        if (spec.Value.TextOrNull("timeZone") is not { } name) return;
        if (name.Length == 0) spec.Invalid("timeZone", "timeZone must be nil or non-empty string");
        else if (name.Equals("Local", StringComparison.OrdinalIgnoreCase))
        {
            spec.Invalid("timeZone",
                "timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones");
        }
        else if (!TimeZones.TryFind(name, out _)) spec.Invalid("timeZone", $"unknown time zone {name}");
    }
}
