using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Services;

/// <summary>Up to 100 endpoints of a service that share the same ports.</summary>
public sealed record EndpointSlice : IResource<EndpointSlice>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("discovery.k8s.io", "v1", "endpointslices");

    public static JsonTypeInfo<EndpointSlice> TypeInfo =>
        field ??= KindJson.TypeInfo<EndpointSlice>(new EndpointSliceJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    /// <summary><c>IPv4</c>, <c>IPv6</c> or <c>FQDN</c>.</summary>
    public string? AddressType { get; init; }

    public ImmutableArray<SliceEndpoint> Endpoints { get; init => field = value.IsDefault ? [] : value; } = [];

    public ImmutableArray<EndpointPort> Ports { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary>The name of the Service that the slice belongs to, or null.</summary>
    [JsonIgnore]
    public string? ServiceName => Metadata.Labels?.GetValueOrDefault("kubernetes.io/service-name");
}

public sealed record SliceEndpoint
{
    public ImmutableArray<string> Addresses { get; init => field = value.IsDefault ? [] : value; } = [];

    public EndpointConditions? Conditions { get; init; }

    public string? Hostname { get; init; }

    public ObjectReference? TargetRef { get; init; }

    public string? NodeName { get; init; }

    public string? Zone { get; init; }
}

/// <summary>The state of an endpoint.</summary>
/// <param name="Ready">Whether it accepts new connections.</param>
/// <param name="Serving">Whether it is ready, regardless of whether it is terminating.</param>
/// <param name="Terminating">Whether it is being deleted.</param>
public sealed record EndpointConditions(bool? Ready = null, bool? Serving = null, bool? Terminating = null);

[JsonSerializable(typeof(EndpointSlice))]
internal sealed partial class EndpointSliceJson : JsonSerializerContext;
