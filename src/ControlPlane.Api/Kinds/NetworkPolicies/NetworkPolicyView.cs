using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Kinds.NetworkPolicies;

/// <summary>The typed view of a NetworkPolicy. The plain name belongs to the untyped kind of plug-ins.</summary>
public sealed record NetworkPolicyView : IResource<NetworkPolicyView>
{
    /// <summary>
    /// The field selector for the pods that can be peers. With exactly this selector, an agent gets the pods of all
    /// nodes, reduced to the fields that policies use.
    /// </summary>
    public const string PeerSelector = "status.podIP!=,status.phase!=Succeeded,status.phase!=Failed";

    public static ResourceDescriptor Resource { get; } = ResourceFacts.Of("networking.k8s.io", "v1", "networkpolicies");

    public static JsonTypeInfo<NetworkPolicyView> TypeInfo =>
        field ??= KindJson.TypeInfo<NetworkPolicyView>(new NetworkPolicyJson());

    public ObjectMeta Metadata { get; init => field = value ?? new(); } = new();

    public NetworkPolicySpec Spec { get; init => field = value ?? new(); } = new();
}

/// <param name="PolicyTypes">The directions in which the selected pods are isolated.</param>
public sealed record NetworkPolicySpec(
    LabelSelectorSpec? PodSelector = null,
    IReadOnlyList<string>? PolicyTypes = null,
    IReadOnlyList<NetworkPolicyRule>? Ingress = null,
    IReadOnlyList<NetworkPolicyRule>? Egress = null);

/// <summary>Allows connections that match a peer and a port. A null or empty list matches everything.</summary>
public sealed record NetworkPolicyRule(
    IReadOnlyList<NetworkPolicyPeer>? From = null,
    IReadOnlyList<NetworkPolicyPeer>? To = null,
    IReadOnlyList<NetworkPolicyPort>? Ports = null);

/// <param name="NamespaceSelector">Null for the policy's own namespace.</param>
public sealed record NetworkPolicyPeer(
    LabelSelectorSpec? PodSelector = null,
    LabelSelectorSpec? NamespaceSelector = null,
    NetworkPolicyIpBlock? IpBlock = null);

public sealed record NetworkPolicyIpBlock(string? Cidr = null, IReadOnlyList<string>? Except = null);

/// <param name="Port">A number, the name of a port of the destination pod, or null for all ports.</param>
public sealed record NetworkPolicyPort(string? Protocol = null, IntOrString? Port = null, int? EndPort = null);

[JsonSerializable(typeof(NetworkPolicyView))]
internal sealed partial class NetworkPolicyJson : JsonSerializerContext;
