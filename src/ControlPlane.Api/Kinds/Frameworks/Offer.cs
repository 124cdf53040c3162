using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Frameworks;

/// <summary>Capacity on one node that the scheduler holds for a <see cref="Framework"/> (ADR 97).</summary>
public sealed record Offer : IResource<Offer>
{
    /// <summary>The annotation that names the offer with which a pod was created.</summary>
    public const string Annotation = "controlplane.dev/offer";

    /// <summary>The most pods in one offer. They are created in one transaction, which etcd limits to 128 operations.
    /// </summary>
    public const int PodsMax = 100;

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("controlplane.dev", "v1", "offers");

    public static JsonTypeInfo<Offer> TypeInfo { get; } = KindJson.TypeInfo<Offer>(new FrameworkJson());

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

public sealed record OfferSpec
{
    public string Framework { get; init => field = value ?? ""; } = "";

    public string NodeName { get; init => field = value ?? ""; } = "";

    public IReadOnlyDictionary<string, string>? NodeLabels { get; init; }

    /// <summary>The total for all tasks, including <c>pods</c>.</summary>
    [JsonConverter(typeof(QuantityMapConverter))]
    public IReadOnlyDictionary<string, string>? Resources { get; init; }

    public ImmutableArray<PortRange> HostPorts { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The indexes of the offered GPUs, such as <c>0,3</c>, or null.</summary>
    public string? Gpus { get; init; }

    public DateTimeOffset ExpiresAt { get; init; }
}

/// <summary>The framework's response. The scheduler deletes an offer once it has seen this.</summary>
public sealed record OfferStatus
{
    /// <summary><c>Accepted</c> or <c>Declined</c>. Null while the offer is open.</summary>
    public string? Phase { get; init; }

    /// <summary>The number of tasks that were created.</summary>
    public int? Tasks { get; init; }

    public int? RefuseSeconds { get; init; }
}

/// <summary>A range of ports that includes both ends.</summary>
public sealed record PortRange(int Begin = 0, int End = 0)
{
    public IEnumerable<int> Ports() => Enumerable.Range(Begin, Math.Clamp(End - Begin + 1, 0, ushort.MaxValue));

    public override string ToString() => Begin == End ? $"{Begin}" : $"{Begin}-{End}";
}
