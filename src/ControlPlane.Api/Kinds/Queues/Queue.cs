using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Queues;

/// <summary>
/// A share of the cluster's capacity, for the pods of all namespaces whose controlplane.dev/queue label names it.
/// </summary>
[OwnKind("queues", IsNamespaced = false, Status = typeof(QueueStatus),
    Columns = ["Parent", "Tier", "Weight:integer", "Share", "Entitled", "Running", "Waiting", "Age"])]
public sealed record Queue : IResource<Queue>
{
    /// <summary>The label that assigns a namespace to a queue.</summary>
    public const string NamespaceLabel = "controlplane.dev/queue";

    /// <summary>The queue for namespaces without the label. It exists even if there is no such object.</summary>
    public const string DefaultName = "default";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "queues");

    public static JsonTypeInfo<Queue> TypeInfo => field ??= KindJson.TypeInfo<Queue>(new QueueJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public QueueSpec Spec { get; init => field = value ?? new(); } = new();
}

/// <summary>The queue's capacity relative to other queues.</summary>
public sealed record QueueSpec
{
    /// <summary>The queue whose capacity this one shares with its siblings. If empty, the whole cluster.</summary>
    public string? Parent { get; init; }

    /// <summary>The queue's weight relative to its siblings. Weight 2 gets twice as much as weight 1.</summary>
    public int? Weight { get; init; }

    /// <summary>
    /// production is scheduled first, then standard, then preemptible. Defaults to the parent's tier, or standard.
    /// </summary>
    public string? Tier { get; init; }

    /// <summary>The capacity that the queue gets before the rest is shared, such as cpu: 4.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Guarantee { get; init; }

    /// <summary>The maximum that the queue and its descendants may use, such as cpu: 8.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Limit { get; init; }

    /// <summary>Whether the queue may use more than its guarantee. Defaults to true.</summary>
    public bool? Borrowing { get; init; }

    /// <summary>
    /// The number of pending pods that may be scheduled ahead of one that would waste much of a GPU. Defaults to 0.
    /// </summary>
    public int? Overtaking { get; init; }

    /// <summary>
    /// Whether the queue and its descendants may use capacity that other pods request and leave idle. Defaults to true.
    /// </summary>
    [Field(Since = 4)]
    public bool? Revocable { get; init; }
}

/// <summary>The queue's usage, entitlement and pending demand.</summary>
internal sealed record QueueStatus
{
    /// <summary>The resources used by its pods, including those of descendant queues.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Used { get; init; }

    /// <summary>The requests of its unscheduled pods.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Waiting { get; init; }

    /// <summary>The queue's dominant share: the largest fraction of any cluster resource that its pods use.</summary>
    public string? Share { get; init; }

    /// <summary>The larger of its guarantee and its equal part, as far as it has pods that can use it.</summary>
    public string? Entitlement { get; init; }

    /// <summary>The requests of pods that are pending only because the queue has reached its limit.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? HeldBack { get; init; }

    /// <summary>The decayed usage by which sibling queues take turns.</summary>
    [Field(Since = 6)]
    public QueuePastUsage? PastUsage { get; init; }
}

/// <summary>A queue's usage as an average in which earlier times count less.</summary>
internal sealed record QueuePastUsage
{
    /// <summary>When it was measured. It is updated only together with the rest of the status.</summary>
    public DateTimeOffset? Time { get; init; }

    /// <summary>
    /// The average of each resource, as a decimal number. That of an idle queue is raised to nearly its siblings'.
    /// </summary>
    public IReadOnlyDictionary<string, string>? Average { get; init; }

    /// <summary>For a queue with children, the average of its own pods.</summary>
    public IReadOnlyDictionary<string, string>? Own { get; init; }
}

[JsonSerializable(typeof(Queue))]
internal sealed partial class QueueJson : JsonSerializerContext;
