using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Jobs;

/// <summary>Runs pods until a given number of them succeed.</summary>
public sealed record Job : IResource<Job>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("batch", "v1", "jobs");

    public static JsonTypeInfo<Job> TypeInfo => field ??= KindJson.TypeInfo<Job>(new JobJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public JobSpec Spec { get; init => field = value ?? new(); } = new();

    public JobStatus Status { get; init => field = value ?? new(); } = new();

    [JsonIgnore]
    public bool IsComplete => Status.Conditions.IsTrue("Complete");

    [JsonIgnore]
    public bool IsFailed => Status.Conditions.IsTrue("Failed");

    [JsonIgnore]
    public bool IsFinished => IsComplete || IsFailed;
}

public sealed record JobSpec
{
    /// <summary>The maximum number of pods that run at once. Defaults to 1.</summary>
    public int? Parallelism { get; init; }

    /// <summary>The required number of successful pods. If null, the success of any pod completes the Job.</summary>
    public int? Completions { get; init; }

    public long? ActiveDeadlineSeconds { get; init; }

    public PodFailurePolicy? PodFailurePolicy { get; init; }

    public SuccessPolicy? SuccessPolicy { get; init; }

    public int? BackoffLimit { get; init; }

    public int? BackoffLimitPerIndex { get; init; }

    public int? MaxFailedIndexes { get; init; }

    public LabelSelectorSpec? Selector { get; init; }

    public bool? ManualSelector { get; init; }

    public PodTemplate Template { get; init => field = value ?? PodTemplate.Empty; } = PodTemplate.Empty;

    public int? TtlSecondsAfterFinished { get; init; }

    /// <summary><c>NonIndexed</c> or <c>Indexed</c>.</summary>
    public string? CompletionMode { get; init; }

    public bool? Suspend { get; init; }

    /// <summary><c>TerminatingOrFailed</c> or <c>Failed</c>.</summary>
    public string? PodReplacementPolicy { get; init; }

    /// <summary>The name of the external controller that manages the Job, if any.</summary>
    public string? ManagedBy { get; init; }

    [JsonIgnore]
    public bool IsIndexed => CompletionMode == "Indexed";
}

public sealed record PodFailurePolicy
{
    public ImmutableArray<PodFailurePolicyRule> Rules { get; init => field = value.IsDefault ? [] : value; } = [];
}

public sealed record PodFailurePolicyRule
{
    /// <summary><c>FailJob</c>, <c>FailIndex</c>, <c>Ignore</c> or <c>Count</c>.</summary>
    public string Action { get; init => field = value ?? ""; } = "";

    public OnExitCodes? OnExitCodes { get; init; }

    public ImmutableArray<OnPodCondition> OnPodConditions { get; init => field = value.IsDefault ? [] : value; } = [];
}

public sealed record OnExitCodes
{
    /// <summary>The container to match, or null for any container.</summary>
    public string? ContainerName { get; init; }

    /// <summary><c>In</c> or <c>NotIn</c>.</summary>
    public string Operator { get; init => field = value ?? ""; } = "";

    public ImmutableArray<int> Values { get; init => field = value.IsDefault ? [] : value; } = [];
}

public sealed record OnPodCondition(string Type = "", string? Status = null);

public sealed record SuccessPolicy
{
    public ImmutableArray<SuccessPolicyRule> Rules { get; init => field = value.IsDefault ? [] : value; } = [];
}

/// <summary>A condition under which an indexed Job succeeds.</summary>
/// <param name="SucceededIndexes">The indexes to consider, such as <c>0,2-4</c>, or null for all.</param>
/// <param name="SucceededCount">The number of them that must succeed, or null for all.</param>
public sealed record SuccessPolicyRule(string? SucceededIndexes = null, int? SucceededCount = null);

public sealed record JobStatus
{
    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];

    public DateTimeOffset? StartTime { get; init; }

    public DateTimeOffset? CompletionTime { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int Active { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int Succeeded { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int Failed { get; init; }

    public int? Terminating { get; init; }

    /// <summary>The completed indexes, such as <c>0,2-4</c>.</summary>
    public string? CompletedIndexes { get; init; }

    public string? FailedIndexes { get; init; }

    public UncountedTerminatedPods? UncountedTerminatedPods { get; init; }

    public int? Ready { get; init; }
}

public sealed record UncountedTerminatedPods
{
    public ImmutableArray<string> Succeeded { get; init => field = value.IsDefault ? [] : value; } = [];

    public ImmutableArray<string> Failed { get; init => field = value.IsDefault ? [] : value; } = [];
}

/// <summary>A CronJob's Job template: the raw JSON together with a typed view of it.</summary>
[JsonConverter(typeof(JobTemplateConverter))]
public sealed record JobTemplate
{
    private JobTemplate(JsonElement raw, JobTemplateBody body)
    {
        Raw = raw;
        Metadata = body.Metadata;
        Spec = body.Spec;
    }

    /// <summary>An empty template.</summary>
    public static JobTemplate Empty { get; } = From(JsonElement.Parse("{}"u8));

    /// <summary>The template's raw JSON.</summary>
    public JsonElement Raw { get; }

    public ObjectMeta Metadata { get; }

    public JobSpec Spec { get; }

    /// <summary>Creates a template from JSON.</summary>
    /// <param name="raw">A <c>JobTemplateSpec</c>, which must outlive the template.</param>
    public static JobTemplate From(JsonElement raw) =>
        new(raw,
            raw.Deserialize(JobTemplateBody.TypeInfo) ?? throw new JsonException("a job template must be an object"));

    /// <summary>
    /// Creates a Job document with the template's labels, annotations, finalizers and spec, and the given name and
    /// owner.
    /// </summary>
    public JsonObject ToJobDocument(string @namespace, string name, OwnerReference? owner) => new()
    {
        ["apiVersion"] = "batch/v1",
        ["kind"] = "Job",
        ["metadata"] = TemplateMetadata.For(Raw, @namespace, name, owner),
        ["spec"] = Raw.TryGetProperty("spec", out var spec) ? JsonObject.Create(spec)!.DeepClone() : new JsonObject(),
    };

    public bool Equals(JobTemplate? other) => other is not null && JsonElement.DeepEquals(Raw, other.Raw);

    public override int GetHashCode() => Spec.Template.GetHashCode();
}

/// <summary>The typed view of a Job template.</summary>
internal sealed record JobTemplateBody
{
    public static JsonTypeInfo<JobTemplateBody> TypeInfo => field ??= KindJson.TypeInfo<JobTemplateBody>(new JobJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public JobSpec Spec { get; init => field = value ?? new(); } = new();
}

/// <summary>Reads and writes a template's raw JSON unchanged.</summary>
public sealed class JobTemplateConverter : JsonConverter<JobTemplate>
{
    public override JobTemplate Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        JobTemplate.From(JsonElement.ParseValue(ref reader));

    public override void Write(Utf8JsonWriter writer, JobTemplate value, JsonSerializerOptions options) =>
        value.Raw.WriteTo(writer);
}

[JsonSerializable(typeof(Job))]
[JsonSerializable(typeof(JobTemplateBody))]
internal sealed partial class JobJson : JsonSerializerContext;
