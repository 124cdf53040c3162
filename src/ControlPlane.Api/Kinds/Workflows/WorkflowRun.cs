using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Workflows;

/// <summary>One execution of a workflow's steps.</summary>
/// <remarks>Its status is the record of what has run (ADR 107).</remarks>
[OwnKind("workflowruns", Columns = ["Status", "Steps", "Duration", "Age", "Message"])]
public sealed record WorkflowRun : IResource<WorkflowRun>
{
    /// <summary>The labels with the names of the run and of the step, on Jobs and pods.</summary>
    public const string Label = "controlplane.dev/workflow-run", StepLabel = "controlplane.dev/workflow-step";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "workflowruns");

    public static JsonTypeInfo<WorkflowRun> TypeInfo => field ??= KindJson.TypeInfo<WorkflowRun>(new WorkflowJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public WorkflowRunSpec Spec { get; init => field = value ?? new(); } = new();

    public WorkflowRunStatus Status { get; init => field = value ?? new(); } = new();

    static WorkflowRun IResource<WorkflowRun>.Read(ResourceObject item) =>
        WrittenSpec.Read<WorkflowRun>(item, new WorkflowRunRules());

    /// <summary>Whether all steps have ended and no retry is requested.</summary>
    [JsonIgnore]
    public bool IsFinished =>
        Status.Attempt == Spec.Attempt && Status.Phase is WorkflowPhase.Succeeded or WorkflowPhase.Failed;

    /// <summary>Whether the current attempt was asked to stop.</summary>
    [JsonIgnore]
    public bool IsStopped => Spec.StoppedAttempt is { } stopped && stopped == Spec.Attempt;
}

/// <summary>The steps to run.</summary>
public sealed record WorkflowRunSpec
{
    /// <summary>Starts at 1. Incrementing it on a failed run repeats the failed steps and those after them.</summary>
    public int? Attempt { get; init; }

    /// <summary>The time in the schedule, unless the run was started on demand.</summary>
    public DateTimeOffset? ScheduledTime { get; init; }

    /// <summary>The steps. Immutable.</summary>
    public ImmutableArray<WorkflowStep> Steps { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The values of the parameters. Immutable.</summary>
    public ImmutableDictionary<string, string>? Parameters { get; init; }

    /// <summary>Setting it to the current attempt stops that attempt, and keeps its logs.</summary>
    public int? StoppedAttempt { get; init; }
}

/// <summary>The results so far.</summary>
public sealed record WorkflowRunStatus
{
    /// <summary>The attempt that this status describes.</summary>
    public int? Attempt { get; init; }

    /// <summary>Running, Succeeded or Failed.</summary>
    public string? Phase { get; init; }

    /// <summary>The steps that failed, cannot start or wait, with the causes.</summary>
    public string? Message { get; init; }

    /// <summary>The time at which the run ended.</summary>
    public DateTimeOffset? CompletionTime { get; init; }

    /// <summary>The state of each step.</summary>
    public ImmutableArray<WorkflowStepStatus> Steps { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The state of each item of the steps that fan out.</summary>
    public ImmutableArray<WorkflowStepStatus> Items { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>Ready is true once the attempt has succeeded, and Stalled once it has failed.</summary>
    [Field(Schema = "io.k8s.apimachinery.pkg.apis.meta.v1.Condition")]
    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];
}

/// <summary>The state of one step.</summary>
public sealed record WorkflowStepStatus
{
    /// <summary>The step's name.</summary>
    public string Name { get; init => field = value ?? ""; } = "";

    /// <summary>Pending, Running, Succeeded, Failed or Skipped.</summary>
    public string? Phase { get; init; }

    /// <summary>The name that its Job has or will have.</summary>
    public string? Job { get; init; }

    /// <summary>The reason of a failed Job, JobDeleted, JobRejected, UpstreamFailed or NotNeeded.</summary>
    public string? Reason { get; init; }

    /// <summary>Why it failed, was skipped, cannot start or waits.</summary>
    public string? Message { get; init; }

    /// <summary>The time at which its Job was created, or while it is Pending, first rejected.</summary>
    public DateTimeOffset? StartTime { get; init; }

    /// <summary>The time at which its Job ended.</summary>
    public DateTimeOffset? CompletionTime { get; init; }

    /// <summary>The position of an item in its list, from 0.</summary>
    public int? Index { get; init; }

    /// <summary>The values that it wrote, once it has succeeded.</summary>
    public ImmutableDictionary<string, string>? Outputs { get; init; }

    /// <summary>STEP, or STEP[INDEX] for an item.</summary>
    [JsonIgnore]
    public string DisplayName => Index is null ? Name : $"{Name}[{Index}]";

    [JsonIgnore]
    public bool HasEnded => Phase is WorkflowPhase.Succeeded or WorkflowPhase.Failed or WorkflowPhase.Skipped;
}
