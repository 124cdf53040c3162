using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Deployments;

/// <summary>Runs a number of identical pods and rolls out changes to their template.</summary>
public sealed record Deployment : IResource<Deployment>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("apps", "v1", "deployments");

    public static JsonTypeInfo<Deployment> TypeInfo => field ??= KindJson.TypeInfo<Deployment>(new DeploymentJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public DeploymentSpec Spec { get; init => field = value ?? new(); } = new();

    public DeploymentStatus Status { get; init => field = value ?? new(); } = new();

    /// <summary>The desired number of pods.</summary>
    [JsonIgnore]
    public int Replicas => Spec.Replicas ?? 1;
}

public sealed record DeploymentSpec
{
    /// <summary>The desired number of pods. Defaults to 1.</summary>
    public int? Replicas { get; init; }

    public LabelSelectorSpec? Selector { get; init; }

    public PodTemplate Template { get; init => field = value ?? PodTemplate.Empty; } = PodTemplate.Empty;

    public DeploymentStrategy Strategy { get; init => field = value ?? new(); } = new();

    /// <summary>The time for which a pod must be ready before it counts as available. Defaults to 0.</summary>
    public int? MinReadySeconds { get; init; }

    /// <summary>The number of old ReplicaSets to retain for rollback. Defaults to 10.</summary>
    public int? RevisionHistoryLimit { get; init; }

    public bool? Paused { get; init; }

    /// <summary>
    /// The maximum time that a rollout may go without progress. Null or <see cref="int.MaxValue"/> means no limit.
    /// </summary>
    public int? ProgressDeadlineSeconds { get; init; }
}

public sealed record DeploymentStrategy
{
    /// <summary><c>RollingUpdate</c> (the default) or <c>Recreate</c>.</summary>
    public string? Type { get; init; }

    public RollingUpdateLimits? RollingUpdate { get; init; }

    [JsonIgnore]
    public bool IsRecreate => Type == "Recreate";
}

/// <summary>The limits of a rolling update, as pod counts or as percentages of the desired number.</summary>
public sealed record RollingUpdateLimits
{
    public IntOrString? MaxUnavailable { get; init; }

    public IntOrString? MaxSurge { get; init; }
}

public sealed record DeploymentStatus
{
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long ObservedGeneration { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int Replicas { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int UpdatedReplicas { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int ReadyReplicas { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int AvailableReplicas { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int UnavailableReplicas { get; init; }

    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The number of hash collisions in ReplicaSet names. Null means 0.</summary>
    public int? CollisionCount { get; init; }
}

[JsonSerializable(typeof(Deployment))]
internal sealed partial class DeploymentJson : JsonSerializerContext;
