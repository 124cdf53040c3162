using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.ReplicaSets;

/// <summary>Maintains a number of identical pods.</summary>
public sealed record ReplicaSet : IResource<ReplicaSet>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("apps", "v1", "replicasets");

    public static JsonTypeInfo<ReplicaSet> TypeInfo => field ??= KindJson.TypeInfo<ReplicaSet>(new ReplicaSetJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public ReplicaSetSpec Spec { get; init => field = value ?? new(); } = new();

    public ReplicaSetStatus Status { get; init => field = value ?? new(); } = new();

    /// <summary>The desired number of pods.</summary>
    [JsonIgnore]
    public int Replicas => Spec.Replicas ?? 1;
}

public sealed record ReplicaSetSpec
{
    /// <summary>The desired number of pods. Defaults to 1.</summary>
    public int? Replicas { get; init; }

    /// <summary>The time for which a pod must be ready before it counts as available. Defaults to 0.</summary>
    public int? MinReadySeconds { get; init; }

    public LabelSelectorSpec? Selector { get; init; }

    public PodTemplate Template { get; init => field = value ?? PodTemplate.Empty; } = PodTemplate.Empty;
}

public sealed record ReplicaSetStatus
{
    /// <summary>The number of pods that are neither finished nor being deleted.</summary>
    public int Replicas { get; init; }

    /// <summary>The number of pods that have all of the template's labels.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int FullyLabeledReplicas { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int ReadyReplicas { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int AvailableReplicas { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long ObservedGeneration { get; init; }

    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];
}

[JsonSerializable(typeof(ReplicaSet))]
internal sealed partial class ReplicaSetJson : JsonSerializerContext;
