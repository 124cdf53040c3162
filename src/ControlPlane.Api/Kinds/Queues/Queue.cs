using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Queues;

/// <summary>A part of the cluster's room, shared by the pods of some namespaces.</summary>
public sealed record Queue : IResource<Queue>
{
    /// <summary>The label by which a namespace names its queue.</summary>
    public const string NamespaceLabel = "controlplane.dev/queue";

    /// <summary>The queue of namespaces that name none. It exists without an object too.</summary>
    public const string DefaultName = "default";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "queues");

    public static JsonTypeInfo<Queue> TypeInfo { get; } = KindJson.TypeInfo<Queue>(new QueueJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public QueueSpec Spec { get; init => field = value ?? new(); } = new();
}

public sealed record QueueSpec
{
    /// <summary>Null: it stands at the top.</summary>
    public string? Parent { get; init; }

    /// <summary>Null: 1.</summary>
    public int? Weight { get; init; }

    /// <summary><c>production</c>, <c>standard</c> or <c>preemptible</c>. Null: the parent's.</summary>
    public string? Tier { get; init; }

    /// <summary>Quantities by resource.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Guarantee { get; init; }

    /// <summary>Quantities by resource.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Limit { get; init; }

    /// <summary>False: it uses no more than its guarantee. Null: true.</summary>
    public bool? Borrowing { get; init; }

    /// <summary>The most pods that may overtake one that fits badly beside others. Null: 0.</summary>
    public int? Overtaking { get; init; }
}

[JsonSerializable(typeof(Queue))]
internal sealed partial class QueueJson : JsonSerializerContext;
