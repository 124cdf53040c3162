using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Kinds.CronJobs;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schedules;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Workflows;

/// <summary>Jobs that depend on each other. Each execution of them is a <see cref="WorkflowRun"/>.</summary>
public sealed record Workflow : IResource<Workflow>
{
    /// <summary>The label with the workflow's name, on its runs.</summary>
    public const string Label = "controlplane.dev/workflow";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "workflows");

    public static JsonTypeInfo<Workflow> TypeInfo { get; } = KindJson.TypeInfo<Workflow>(new WorkflowJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public WorkflowSpec Spec { get; init => field = value ?? new(); } = new();

    public WorkflowStatus Status { get; init => field = value ?? new(); } = new();

    /// <summary>Returns null if it is suspended, has no schedule, or this host lacks its time zone.</summary>
    public CronClock? CreateClock() =>
        Spec is { Suspend: not true, Schedule: { Length: > 0 } text } && TimeZones.TryFind(Spec.TimeZone, out var zone)
            ? new(CronSchedule.ParseWithIntervals(text, Metadata.CreationTimestamp), zone,
                Metadata.Annotations?.GetValueOrDefault(CronClock.ClockChangesAnnotation),
                Status.LastScheduleTime ?? Metadata.CreationTimestamp)
            : null;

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
            new WorkflowRun { Spec = new() { Steps = Spec.Steps, ScheduledTime = scheduledTime } },
            WorkflowRun.TypeInfo)!["spec"]!.DeepClone(),
    };
}

public sealed record WorkflowSpec
{
    /// <summary>A cron schedule or an ISO 8601 repeating interval. Null if runs are only started on demand.</summary>
    public string? Schedule { get; init; }

    /// <inheritdoc cref="CronJobSpec.TimeZone"/>
    public string? TimeZone { get; init; }

    /// <inheritdoc cref="CronJobSpec.StartingDeadlineSeconds"/>
    public long? StartingDeadlineSeconds { get; init; }

    /// <inheritdoc cref="CronJobSpec.ConcurrencyPolicy"/>
    public string? ConcurrencyPolicy { get; init; }

    public bool? Suspend { get; init; }

    public int? SuccessfulRunsHistoryLimit { get; init; }

    public int? FailedRunsHistoryLimit { get; init; }

    public ImmutableArray<WorkflowStep> Steps { get; init => field = value.IsDefault ? [] : value; } = [];
}

public sealed record WorkflowStep
{
    public string Name { get; init => field = value ?? ""; } = "";

    /// <summary>The steps that must have ended first.</summary>
    public ImmutableArray<string> After { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The results that they need: <c>AllSucceeded</c>, <c>AnyFailed</c> or <c>AllEnded</c>.</summary>
    public string? When { get; init; }

    /// <summary>A Job's spec, as raw JSON so that no field is lost.</summary>
    public JsonElement? Job { get; init; }
}

public sealed record WorkflowStatus
{
    /// <summary>The number of unfinished runs.</summary>
    public int Active { get; init; }

    public DateTimeOffset? LastScheduleTime { get; init; }

    public DateTimeOffset? LastSuccessfulTime { get; init; }
}

[JsonSerializable(typeof(Workflow))]
[JsonSerializable(typeof(WorkflowRun))]
internal sealed partial class WorkflowJson : JsonSerializerContext;
