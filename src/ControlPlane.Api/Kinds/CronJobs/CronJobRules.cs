using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schedules;
using ControlPlane.Api.Tables;

namespace ControlPlane.Api.Kinds.CronJobs;

internal sealed class CronJobRules() : KindRules(hasStatus: true, hasGeneration: true)
{
    // A Job's name is the CronJob's plus "-" and ten digits, and must fit in a 63-character label value.
    private const int NameLengthMax = 52;

    public override void Default(JsonObject document)
    {
        var spec = document.ObjectOrNew("spec");
        spec.DefaultText("concurrencyPolicy", "Allow");
        spec.Default("suspend", false);
        if (spec.Object("jobTemplate") is { } template) JobSpecDefaults.ApplyToTemplates(template.ObjectOrNew("spec"));
        spec.Default("successfulJobsHistoryLimit", 3);
        spec.Default("failedJobsHistoryLimit", 1);
    }

    internal override void ValidateKind(JsonObject document, FieldErrors errors)
    {
        var name = document.Text("metadata", "name");
        if (name.Length > NameLengthMax)
        {
            errors.Invalid("metadata.name", $"\"{name}\"", $"must be no more than {NameLengthMax} characters");
        }
        var spec = document.Object("spec") ?? [];
        CheckSchedule(spec, errors);
        CheckScheduleOptions(document, errors);
        if (!spec.TryGetText(out _, "concurrencyPolicy")) errors.Required("spec.concurrencyPolicy");
        Checks.NotNegative(spec, "successfulJobsHistoryLimit", "spec", errors);
        Checks.NotNegative(spec, "failedJobsHistoryLimit", "spec", errors);
        CheckTemplate(spec, errors);
    }

    /// <summary>Validates the fields and annotations that Workflows share with CronJobs.</summary>
    internal static void CheckScheduleOptions(JsonObject document, FieldErrors errors)
    {
        CheckTimeZone(document.Object("spec") ?? [], errors);
        Checks.NotNegative(document["spec"], "startingDeadlineSeconds", "spec", errors);
        CheckAnnotation(document, CronClock.ClockChangesAnnotation, errors, CronClock.Once);
        CheckAnnotation(document, CronClock.MissedRunsAnnotation, errors, [.. Enum.GetNames<MissedRuns>()]);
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
        if (!CronSchedule.TryParse(document.Text("spec", "schedule"), out var schedule, out _)) return "";
        if (!TimeZones.TryFind(document.TextOrNull("spec", "timeZone"), out var zone)) return "";
        var changes = document.TextOrNull("metadata", "annotations", CronClock.ClockChangesAnnotation);
        if (!document.TryGetTime(out var anchor, "status", "lastScheduleTime"))
        {
            document.TryGetTime(out anchor, "metadata", "creationTimestamp");
        }

        return new CronClock(schedule, zone, changes, anchor).Preview(now);
    }

    private static void CheckAnnotation(JsonObject document, string name, FieldErrors errors, params string[] values)
    {
        if (document.TextOrNull("metadata", "annotations", name) is not { } value || values.Contains(value)) return;
        errors.NotSupported($"metadata.annotations[{name}]", value, values);
    }

    private static void CheckSchedule(JsonObject spec, FieldErrors errors)
    {
        if (!spec.TryGetText(out var schedule, "schedule")) errors.Required("spec.schedule");
        else if (!CronSchedule.TryParse(schedule, out _, out var problem))
        {
            errors.Invalid("spec.schedule", Fields.Show(spec["schedule"]), problem);
        }
    }

    private static void CheckTimeZone(JsonObject spec, FieldErrors errors)
    {
        if (spec.TextOrNull("timeZone") is not { } name) return;
        if (name.Length == 0)
        {
            errors.Invalid("spec.timeZone", "\"\"", "timeZone must be nil or non-empty string");
        }
        else if (name.Equals("Local", StringComparison.OrdinalIgnoreCase))
        {
            errors.Invalid("spec.timeZone", $"\"{name}\"",
                "timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones");
        }
        else if (!TimeZones.TryFind(name, out _))
        {
            errors.Invalid("spec.timeZone", $"\"{name}\"", $"unknown time zone {name}");
        }
    }

    private static void CheckTemplate(JsonObject spec, FieldErrors errors)
    {
        if (spec.Object("jobTemplate", "spec") is not { } job)
        {
            errors.Required("spec.jobTemplate.spec.template.spec.containers");
            return;
        }

        JobSpecValidation.ValidateTemplate(job, "spec.jobTemplate.spec", errors);
    }
}
