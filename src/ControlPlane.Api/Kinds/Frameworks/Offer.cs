using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Frameworks;

/// <summary>
/// Capacity on one node that the scheduler holds for a framework. Accept or decline it with a POST to its response
/// subresource.
/// </summary>
/// <remarks>See ADR 47.</remarks>
[OwnKind("offers", IsReadOnly = true, Columns = ["Framework", "Node", "CPU", "Memory", "Pods", "Ports", "Age"])]
public sealed record Offer : IResource<Offer>
{
    /// <summary>The annotation that names the offer with which a pod was created.</summary>
    public const string Annotation = "controlplane.dev/offer";

    /// <summary>The most pods in one offer. They are created in one transaction, which etcd limits to 128 operations.
    /// </summary>
    public const int PodsMax = 100;

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "offers");

    public static JsonTypeInfo<Offer> TypeInfo => field ??= KindJson.TypeInfo<Offer>(new FrameworkJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public OfferSpec Spec { get; init => field = value ?? new(); } = new();

    public OfferStatus Status { get; init => field = value ?? new(); } = new();

    /// <summary>Whether it has been neither accepted, declined nor deleted.</summary>
    [JsonIgnore]
    public bool IsOpen => Status.Phase is null && !Metadata.IsBeingDeleted;

    /// <summary>The maximum number of tasks. Unless a whole node was requested, that many fit.</summary>
    [JsonIgnore]
    public int Count => (int)AmountOf("pods").Value;

    /// <summary>Returns the total offered amount of a resource, such as <c>cpu</c>.</summary>
    public Quantity AmountOf(string resource) =>
        Quantity.TryParse(Spec.Resources?.GetValueOrDefault(resource) ?? "0", out var amount) ? amount : default;
}

/// <summary>The offered capacity.</summary>
public sealed record OfferSpec
{
    /// <summary>The name of the Framework.</summary>
    public string Framework { get; init => field = value ?? ""; } = "";

    /// <summary>The node on which the tasks run.</summary>
    public string NodeName { get; init => field = value ?? ""; } = "";

    /// <summary>The labels of that node.</summary>
    public IReadOnlyDictionary<string, string>? NodeLabels { get; init; }

    /// <summary>The total for all tasks, including their maximum number as pods.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Resources { get; init; }

    /// <summary>The host ports that the tasks may use.</summary>
    public ImmutableArray<PortRange> HostPorts { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The indexes of the offered GPUs, such as 0,3.</summary>
    public string? Gpus { get; init; }

    /// <summary>The deadline for a response. The offer can be rescinded earlier.</summary>
    public DateTimeOffset ExpiresAt { get; init; }

    /// <summary>
    /// Whether the CPU and memory are lent by other pods. Its tasks can then be throttled or evicted at any time.
    /// </summary>
    public bool? Revocable { get; init; }
}

/// <summary>The framework's response.</summary>
/// <remarks>The scheduler deletes an offer once it has seen this.</remarks>
public sealed record OfferStatus
{
    /// <summary>Accepted or Declined. Absent while the offer is open.</summary>
    public string? Phase { get; init; }

    /// <summary>The number of tasks that were created.</summary>
    public int? Tasks { get; init; }

    /// <summary>The time during which the node is not offered again.</summary>
    public int? RefuseSeconds { get; init; }
}

/// <summary>A range of ports that includes both ends.</summary>
/// <param name="Begin">The first port.</param>
/// <param name="End">The last port.</param>
public sealed record PortRange(int Begin = 0, int End = 0)
{
    public IEnumerable<int> Ports() => Enumerable.Range(Begin, Math.Clamp(End - Begin + 1, 0, ushort.MaxValue));

    public override string ToString() => Begin == End ? $"{Begin}" : $"{Begin}-{End}";
}
