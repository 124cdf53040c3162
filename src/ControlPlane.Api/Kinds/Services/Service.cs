using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Services;

/// <summary>A stable name and address for the pods that match a selector.</summary>
public sealed record Service : IResource<Service>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("", "v1", "services");

    public static JsonTypeInfo<Service> TypeInfo => field ??= KindJson.TypeInfo<Service>(new ServiceJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public ServiceSpec Spec { get; init => field = value ?? new(); } = new();

    public ExposedStatus? Status { get; init; }

    /// <summary>Whether this is a LoadBalancer that is not assigned to a third-party controller.</summary>
    [JsonIgnore]
    public bool UsesDefaultLoadBalancer => Spec is { Type: "LoadBalancer", LoadBalancerClass: null };

    /// <summary>
    /// Whether the endpoints are derived from the selector. Otherwise they are managed manually or do not exist.
    /// </summary>
    [JsonIgnore]
    public bool FollowsPods => Spec.Type != "ExternalName" && Spec.Selector is { Count: > 0 };

    /// <summary>The labels with which agents leave a Service to another proxy.</summary>
    public static ImmutableArray<string> UnproxiedLabels { get; } =
        ["service.kubernetes.io/service-proxy-name", "service.kubernetes.io/headless"];

    /// <summary>Whether the Service has none of the <see cref="UnproxiedLabels"/>.</summary>
    [JsonIgnore]
    public bool IsProxied => Metadata.Labels is not { } labels || !UnproxiedLabels.Any(labels.ContainsKey);

    /// <summary>Whether the service has no cluster IP, so that DNS returns the pod addresses.</summary>
    [JsonIgnore]
    public bool IsHeadless => Spec.ClusterIP == "None";

    /// <summary>Returns whether the selector matches the labels.</summary>
    public bool Selects(IReadOnlyDictionary<string, string>? labels)
    {
        if (!FollowsPods || labels is null) return false;
        foreach (var (key, value) in Spec.Selector!)
        {
            if (!labels.TryGetValue(key, out var found) || found != value) return false;
        }

        return true;
    }
}

public sealed record ServiceSpec
{
    /// <summary><c>ClusterIP</c>, <c>NodePort</c>, <c>LoadBalancer</c> or <c>ExternalName</c>.</summary>
    public string? Type { get; init; }

    /// <summary>An address, or <c>None</c> for a headless service.</summary>
    public string? ClusterIP { get; init; }

    /// <summary>Further addresses of the Service. See <see cref="ExternalIpRanges"/>.</summary>
    public IReadOnlyList<string>? ExternalIPs { get; init; }

    /// <summary>The DNS name that an <c>ExternalName</c> service is an alias for.</summary>
    public string? ExternalName { get; init; }

    /// <summary>The labels that a pod must have. If null or empty, the service selects no pods.</summary>
    public IReadOnlyDictionary<string, string>? Selector { get; init; }

    public ImmutableArray<ServicePort> Ports { get; init => field = value.IsDefault ? [] : value; } = [];

    public ImmutableArray<string> IpFamilies { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary><c>None</c>, or <c>ClientIP</c> to route all connections from one client to the same pod.</summary>
    public string? SessionAffinity { get; init; }

    /// <summary>
    /// <c>Cluster</c>, or <c>Local</c> to route cluster IP traffic only to pods on the client's node.
    /// </summary>
    public string? InternalTrafficPolicy { get; init; }

    /// <summary>
    /// <c>Cluster</c>, or <c>Local</c> to route node port traffic only to pods on the receiving node.
    /// </summary>
    public string? ExternalTrafficPolicy { get; init; }

    /// <summary>The port on which each node reports to a load balancer whether it has a ready endpoint.</summary>
    public int? HealthCheckNodePort { get; init; }

    /// <summary>Whether pods are published as ready even if they are not.</summary>
    public bool? PublishNotReadyAddresses { get; init; }

    /// <summary>The third-party controller of a LoadBalancer, or null for the built-in one.</summary>
    public string? LoadBalancerClass { get; init; }

    /// <summary>The address that a LoadBalancer asks for. Only the cluster's floating address has an effect.</summary>
    public string? LoadBalancerIP { get; init; }

    /// <summary>The CIDRs of the clients that may use the load balancer. If null or empty, all may.</summary>
    public IReadOnlyList<string>? LoadBalancerSourceRanges { get; init; }
}

public sealed record ServicePort
{
    /// <summary>The port's name. Optional if the service has only one port.</summary>
    public string? Name { get; init; }

    public int Port { get; init; }

    /// <summary>The container's port, by number or by name.</summary>
    public IntOrString TargetPort { get; init; }

    public string? Protocol { get; init; }

    public int? NodePort { get; init; }

    public string? AppProtocol { get; init; }
}

[JsonSerializable(typeof(Service))]
internal sealed partial class ServiceJson : JsonSerializerContext;
