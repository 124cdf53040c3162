using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.ReplicationControllers;

/// <summary>
/// The predecessor of ReplicaSet. Maintains a number of identical pods, selected by a plain label map.
/// </summary>
public sealed record ReplicationController : IResource<ReplicationController>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("", "v1", "replicationcontrollers");

    public static JsonTypeInfo<ReplicationController> TypeInfo =>
        field ??= KindJson.TypeInfo<ReplicationController>(new ReplicationControllerJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public ReplicationControllerSpec Spec { get; init => field = value ?? new(); } = new();

    public ReplicaSetStatus Status { get; init => field = value ?? new(); } = new();
}

public sealed record ReplicationControllerSpec
{
    /// <summary>The desired number of pods. Defaults to 1.</summary>
    public int? Replicas { get; init; }

    /// <summary>The time for which a pod must be ready before it counts as available. Defaults to 0.</summary>
    public int? MinReadySeconds { get; init; }

    /// <summary>The labels that select the pods.</summary>
    public IReadOnlyDictionary<string, string>? Selector { get; init; }

    public PodTemplate Template { get; init => field = value ?? PodTemplate.Empty; } = PodTemplate.Empty;

    /// <summary>Returns the equivalent ReplicaSet spec.</summary>
    public ReplicaSetSpec ToReplicaSet() => new()
    {
        Replicas = Replicas,
        MinReadySeconds = MinReadySeconds,
        Selector = Selector is { Count: > 0 } ? new LabelSelectorSpec { MatchLabels = Selector } : null,
        Template = Template,
    };
}

[JsonSerializable(typeof(ReplicationController))]
internal sealed partial class ReplicationControllerJson : JsonSerializerContext;
