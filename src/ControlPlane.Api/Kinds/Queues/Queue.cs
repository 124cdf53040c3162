using System.Collections.Immutable;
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

    /// <summary>The annotation with the user who created a Job, a WorkflowRun or a pod, or its controller.</summary>
    internal const string SubmitterAnnotation = "controlplane.dev/submitter";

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
    public bool? Revocable { get; init; }

    /// <summary>The time limits of the pods that run to completion, here and in descendant queues.</summary>
    public QueueRunTime? RunTime { get; init; }

    /// <summary>The order at equal priority: turns between users, which is the default, or age.</summary>
    public string? Order { get; init; }
}

/// <summary>How long a pod may run, from its start. It becomes the activeDeadlineSeconds of new pods.</summary>
public sealed record QueueRunTime
{
    /// <summary>The limit of a pod without a deadline, such as 4h. Defaults to the parent's, or to max.</summary>
    public string? Default { get; init; }

    /// <summary>The longest limit, such as 24h. Within it, other Jobs do not preempt a pod for their share.</summary>
    public string? Max { get; init; }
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
    public QueuePastUsage? PastUsage { get; init; }

    /// <summary>The capacity of the whole cluster. Only the queue named default has it.</summary>
    public QueuePool? Pool { get; init; }

    /// <summary>The cluster's reservation, if a pod or gang of this queue holds it.</summary>
    public QueueReservation? Reservation { get; init; }

    /// <summary>The number of its pods that the scheduler has preempted, without those of descendant queues.</summary>
    public long? PreemptedPods { get; init; }

    /// <summary>The amount of each resource to which it is entitled. The entitlement is their dominant share.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Entitled { get; init; }

    /// <summary>For a queue with a parent: Ready is false while its pods wait for a missing ancestor.</summary>
    [Field(Schema = "io.k8s.apimachinery.pkg.apis.meta.v1.Condition")]
    public ImmutableArray<Condition> Conditions { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The work that starts next, in order: UIDs of controllers, or of pods that have none.</summary>
    public IReadOnlyList<string>? Line { get; init; }
}

/// <summary>The capacity that all queues share.</summary>
internal sealed record QueuePool
{
    /// <summary>The allocatable resources of all nodes.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Total { get; init; }

    /// <summary>What is neither requested nor reserved, on ready and uncordoned nodes.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Free { get; init; }

    /// <summary>For each resource, the most that any one node has.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? LargestNode { get; init; }

    /// <summary>Of the queues that wait for capacity, the one whose turn it is after the reservation.</summary>
    public string? NextQueue { get; init; }
}

/// <summary>Capacity that is kept for a gang or a large pod as it becomes free.</summary>
internal sealed record QueueReservation
{
    /// <summary>The UID of the pod, or of the gang's first pod.</summary>
    public string? PodUid { get; init; }

    /// <summary>When the reservation was made.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>What the holder needs.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Requested { get; init; }

    /// <summary>The part of that on which no other pod runs.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Collected { get; init; }

    /// <summary>The holder's latest start if nothing outranks it. Unset unless time limits determine it.</summary>
    public DateTimeOffset? StartsBy { get; init; }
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
