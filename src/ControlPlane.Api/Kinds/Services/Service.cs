using System.Collections.Immutable;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.Services;

/// <summary>One name and one address for the pods that its selector finds.</summary>
public sealed record Service : IResource<Service>
{
    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("", "v1", "services");

    public static JsonTypeInfo<Service> TypeInfo { get; } = KindJson.TypeInfo<Service>(new ServiceJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public ServiceSpec Spec { get; init => field = value ?? new(); } = new();

    /// <summary>Whether its addresses follow pods. Otherwise a user writes them, or there are none.</summary>
    [JsonIgnore]
    public bool FollowsPods => Spec.Type != "ExternalName" && Spec.Selector is { Count: > 0 };

    /// <summary>Has no address of its own: clients are given those of the pods.</summary>
    [JsonIgnore]
    public bool IsHeadless => Spec.ClusterIP == "None";

    /// <summary>Whether the selector finds these labels.</summary>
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

    /// <summary>The name that a service of type <c>ExternalName</c> stands for.</summary>
    public string? ExternalName { get; init; }

    /// <summary>Labels that a pod must have, all of them. Null or empty: the service follows no pods.</summary>
    public IReadOnlyDictionary<string, string>? Selector { get; init; }

    public ImmutableArray<ServicePort> Ports { get; init => field = value.IsDefault ? [] : value; } = [];

    public ImmutableArray<string> IpFamilies { get; init => field = value.IsDefault ? [] : value; } = [];

    /// <summary><c>ClientIP</c>: the connections of one client go to one pod. Or <c>None</c>.</summary>
    public string? SessionAffinity { get; init; }

    /// <summary><c>Local</c>: the cluster IP leads to the pods of the client's node only. Or <c>Cluster</c>.</summary>
    public string? InternalTrafficPolicy { get; init; }

    /// <summary><c>Local</c>: a node's port leads to the pods of that node only. Or <c>Cluster</c>.</summary>
    public string? ExternalTrafficPolicy { get; init; }

    /// <summary>Pods count as ready whether they are or not.</summary>
    public bool? PublishNotReadyAddresses { get; init; }
}

public sealed record ServicePort
{
    /// <summary>Null or empty where a service has one port only.</summary>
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
