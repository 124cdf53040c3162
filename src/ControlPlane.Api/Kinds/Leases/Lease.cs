using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Leases;

/// <summary>A periodically renewed lock. Agents renew one per node as a heartbeat.</summary>
public sealed record Lease : IResource<Lease>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("coordination.k8s.io", "v1", "leases");

    public static JsonTypeInfo<Lease> TypeInfo => field ??= KindJson.TypeInfo<Lease>(new LeaseJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public LeaseSpec Spec { get; init => field = value ?? new(); } = new();
}

public sealed record LeaseSpec
{
    public string? HolderIdentity { get; init; }

    public int? LeaseDurationSeconds { get; init; }

    [JsonConverter(typeof(MicroTimeConverter))]
    public DateTimeOffset? AcquireTime { get; init; }

    [JsonConverter(typeof(MicroTimeConverter))]
    public DateTimeOffset? RenewTime { get; init; }

    public int? LeaseTransitions { get; init; }
}

[JsonSerializable(typeof(Lease))]
internal sealed partial class LeaseJson : JsonSerializerContext;
