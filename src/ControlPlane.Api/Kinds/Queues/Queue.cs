using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Queues;

/// <summary>A share of the cluster's capacity for the pods of one or more namespaces.</summary>
public sealed record Queue : IResource<Queue>
{
    /// <summary>The label that assigns a namespace to a queue.</summary>
    public const string NamespaceLabel = "controlplane.dev/queue";

    /// <summary>The queue for namespaces without the label. It exists even if there is no such object.</summary>
    public const string DefaultName = "default";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "queues");

    public static JsonTypeInfo<Queue> TypeInfo { get; } = KindJson.TypeInfo<Queue>(new QueueJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public QueueSpec Spec { get; init => field = value ?? new(); } = new();
}

public sealed record QueueSpec
{
    /// <summary>The parent queue, or null for a top-level queue.</summary>
    public string? Parent { get; init; }

    /// <summary>The queue's weight relative to its siblings. Defaults to 1.</summary>
    public int? Weight { get; init; }

    /// <summary><c>production</c>, <c>standard</c> or <c>preemptible</c>. Defaults to the parent's tier.</summary>
    public string? Tier { get; init; }

    /// <summary>The guaranteed quantities, by resource name.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Guarantee { get; init; }

    /// <summary>The maximum quantities, by resource name.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Limit { get; init; }

    /// <summary>Whether the queue may use more than its guarantee. Defaults to true.</summary>
    public bool? Borrowing { get; init; }

    /// <summary>
    /// The maximum number of pods that may be scheduled ahead of a pod that is hard to fit. Defaults to 0.
    /// </summary>
    public int? Overtaking { get; init; }
}

[JsonSerializable(typeof(Queue))]
internal sealed partial class QueueJson : JsonSerializerContext;
