using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schedules;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Workflows;

/// <summary>Jobs that depend on each other, run on a schedule or on demand.</summary>
/// <remarks>Each execution is a <see cref="WorkflowRun"/>.</remarks>
[OwnKind("workflows",
    Columns = ["Steps:integer", "Schedule", "Suspend", "Active:integer", "Last Schedule", "Age", "Next Runs:wide"])]
public sealed record Workflow : IResource<Workflow>
{
    /// <summary>The label with the workflow's name, on its runs.</summary>
    public const string Label = "controlplane.dev/workflow";

    /// <summary>Marks the runs of a backfill, which history limits and the concurrency policy ignore.</summary>
    public const string BackfillLabel = "controlplane.dev/backfill";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "workflows");

    public static JsonTypeInfo<Workflow> TypeInfo => field ??= KindJson.TypeInfo<Workflow>(new WorkflowJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public WorkflowSpec Spec { get; init => field = value ?? new(); } = new();

    public WorkflowStatus Status { get; init => field = value ?? new(); } = new();

    static Workflow IResource<Workflow>.Read(ResourceObject item) =>
        WrittenSpec.Read<Workflow>(item, new WorkflowRules());

    /// <summary>Returns null if it is suspended, has no schedule, or this host lacks its time zone.</summary>
    public CronClock? CreateClock() =>
        Spec is { Suspend: not true, Schedule: { Length: > 0 } text } && TimeZones.TryFind(Spec.TimeZone, out var zone)
            ? new(CronSchedule.ParseWithIntervals(text, Metadata.CreationTimestamp), zone,
                Metadata.Annotations?.GetValueOrDefault(CronClock.ClockChangesAnnotation),
                Status.LastScheduleTime ?? Metadata.CreationTimestamp)
            : null;

    /// <summary>Returns the name of the run for a scheduled time.</summary>
    public string RunNameFor(DateTimeOffset slot) => $"{Metadata.Name}-{slot.ToUnixTimeSeconds()}";

    /// <summary>Creates the document of a run, which has a copy of the steps and is owned by this workflow.</summary>
    /// <param name="name">Null lets the server generate one.</param>
    public JsonObject ToRunDocument(string? name, DateTimeOffset? scheduledTime) => new()
    {
        ["apiVersion"] = WorkflowRun.Resource.Kind.ApiVersion,
        ["kind"] = WorkflowRun.Resource.Kind.Kind,
        ["metadata"] = new JsonObject
        {
            [name is null ? "generateName" : "name"] = name ?? $"{Metadata.Name}-",
            ["namespace"] = Metadata.Namespace,
            ["labels"] = new JsonObject { [Label] = Metadata.Name },
            ["ownerReferences"] =
                new JsonArray(JsonSerializer.SerializeToNode(OwnerReference.To(this), KindJson.OwnerReference)),
        },
        ["spec"] = JsonSerializer.SerializeToNode(
            new WorkflowRun
            {
                Spec = new() { Steps = Spec.Steps, ScheduledTime = scheduledTime, Parameters = Spec.Parameters },
            },
            WorkflowRun.TypeInfo)!["spec"]!.DeepClone(),
    };
}

/// <summary>The steps, and when to run them.</summary>
public sealed record WorkflowSpec
{
    /// <summary>
    /// A cron schedule, or an ISO 8601 repeating interval such as R/2026-01-01T00:00:00Z/PT2H. Without it, runs start
    /// only on demand.
    /// </summary>
    public string? Schedule { get; init; }

    /// <summary>The IANA time zone of the schedule. Defaults to UTC.</summary>
    public string? TimeZone { get; init; }

    /// <summary>A scheduled run that is later than this does not start.</summary>
    public long? StartingDeadlineSeconds { get; init; }

    /// <summary>What a scheduled run does while another run is active. Defaults to Allow.</summary>
    [Field(OneOf = ["Allow", "Forbid", "Replace"])]
    public string? ConcurrencyPolicy { get; init; }

    /// <summary>Whether the schedule is paused.</summary>
    public bool? Suspend { get; init; }

    /// <summary>The number of succeeded runs to keep. Defaults to 3.</summary>
    public int? SuccessfulRunsHistoryLimit { get; init; }

    /// <summary>The number of failed runs to keep. Defaults to 3.</summary>
    public int? FailedRunsHistoryLimit { get; init; }

    /// <summary>The steps, at most 200.</summary>
    public ImmutableArray<WorkflowStep> Steps { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The names and default values of the parameters, at most 16 KiB in total.</summary>
    public ImmutableDictionary<string, string>? Parameters { get; init; }
}

/// <summary>A Job and its dependencies.</summary>
public sealed record WorkflowStep
{
    /// <summary>A DNS label that is unique among the steps.</summary>
    public string Name { get; init => field = value ?? ""; } = "";

    /// <summary>The names of the steps that must have ended first.</summary>
    public ImmutableArray<string> After { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The results that those steps need, or else this one is skipped. Defaults to AllSucceeded.</summary>
    [Field(OneOf = ["AllEnded", "AllSucceeded", "AnyFailed"])]
    public string? When { get; init; }

    /// <summary>The spec of the step's Job. Its restartPolicy defaults to Never.</summary>
    /// <remarks>Raw JSON, so that no field is lost.</remarks>
    [Field(Schema = "io.k8s.api.batch.v1.JobSpec")]
    public JsonElement? Job { get; init; }

    /// <summary>The parameters and outputs that its containers receive as environment variables.</summary>
    public ImmutableArray<WorkflowInput> Inputs { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The names of the values that its first container writes to the file $WORKFLOW_OUTPUTS.</summary>
    public ImmutableArray<string> Outputs { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>Runs one Job for each item of a list.</summary>
    public WorkflowFanOut? ForEach { get; init; }
}

/// <summary>An environment variable whose value is a parameter, or an output of an earlier step.</summary>
public sealed record WorkflowInput
{
    /// <summary>The variable's name.</summary>
    public string Name { get; init => field = value ?? ""; } = "";

    /// <summary>The name of a parameter. Excludes step and output.</summary>
    public string? Parameter { get; init; }

    /// <summary>A step that this one runs after, directly or indirectly.</summary>
    public string? Step { get; init; }

    /// <summary>An output of that step. After a fan-out, the value is a JSON array in item order.</summary>
    public string? Output { get; init; }
}

/// <summary>The list that a step fans out over. A run has at most 500 items.</summary>
public sealed record WorkflowFanOut
{
    /// <summary>A step that this one runs after, directly or indirectly.</summary>
    public string Step { get; init => field = value ?? ""; } = "";

    /// <summary>An output of that step, whose value is a JSON array.</summary>
    public string Output { get; init => field = value ?? ""; } = "";

    /// <summary>The maximum number of items that run at once. Defaults to 10.</summary>
    public int? Parallelism { get; init; }
}

/// <summary>A summary of the runs.</summary>
public sealed record WorkflowStatus
{
    /// <summary>The number of unfinished runs.</summary>
    public int Active { get; init; }

    /// <summary>The scheduled time of the latest run.</summary>
    public DateTimeOffset? LastScheduleTime { get; init; }

    /// <summary>The time at which a run last succeeded.</summary>
    public DateTimeOffset? LastSuccessfulTime { get; init; }
}

[JsonSerializable(typeof(Workflow))]
[JsonSerializable(typeof(WorkflowRun))]
internal sealed partial class WorkflowJson : JsonSerializerContext;
