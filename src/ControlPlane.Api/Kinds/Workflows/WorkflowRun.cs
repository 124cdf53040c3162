using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Workflows;

/// <summary>One execution of a workflow's steps. Its status is the record of what has run (ADR 107).</summary>
public sealed record WorkflowRun : IResource<WorkflowRun>
{
    /// <summary>The labels with the names of the run and of the step, on Jobs and pods.</summary>
    public const string Label = "controlplane.dev/workflow-run", StepLabel = "controlplane.dev/workflow-step";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "workflowruns");

    public static JsonTypeInfo<WorkflowRun> TypeInfo { get; } = KindJson.TypeInfo<WorkflowRun>(new WorkflowJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public WorkflowRunSpec Spec { get; init => field = value ?? new(); } = new();

    public WorkflowRunStatus Status { get; init => field = value ?? new(); } = new();

    /// <summary>Whether all steps have ended and no retry is requested.</summary>
    [JsonIgnore]
    public bool IsFinished => Status.Attempt == Spec.Attempt && Status.Phase is "Succeeded" or "Failed";
}

public sealed record WorkflowRunSpec
{
    /// <summary>Starts at 1. Incrementing it repeats the failed steps and those after them.</summary>
    public int? Attempt { get; init; }

    /// <summary>Null for a run that was started on demand.</summary>
    public DateTimeOffset? ScheduledTime { get; init; }

    public ImmutableArray<WorkflowStep> Steps { get; init => field = value.IsDefault ? [] : value; } = [];
}

public sealed record WorkflowRunStatus
{
    /// <summary>The attempt that this status describes.</summary>
    public int? Attempt { get; init; }

    /// <summary><c>Running</c>, <c>Succeeded</c> or <c>Failed</c>.</summary>
    public string? Phase { get; init; }

    public string? Message { get; init; }

    public DateTimeOffset? CompletionTime { get; init; }

    public ImmutableArray<WorkflowStepStatus> Steps { get; init => field = value.IsDefault ? [] : value; } = [];
}

public sealed record WorkflowStepStatus
{
    public string Name { get; init => field = value ?? ""; } = "";

    /// <summary><c>Pending</c>, <c>Running</c>, <c>Succeeded</c>, <c>Failed</c> or <c>Skipped</c>.</summary>
    public string? Phase { get; init; }

    /// <summary>The name that its Job has or will have. Null if it was skipped.</summary>
    public string? Job { get; init; }

    /// <summary>The reason of a failed Job, <c>JobDeleted</c>, <c>UpstreamFailed</c> or <c>NotNeeded</c>.</summary>
    public string? Reason { get; init; }

    public string? Message { get; init; }

    public DateTimeOffset? StartTime { get; init; }

    public DateTimeOffset? CompletionTime { get; init; }

    [JsonIgnore]
    public bool HasEnded => Phase is "Succeeded" or "Failed" or "Skipped";
}
