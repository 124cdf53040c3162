using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Clients;

/// <summary>
/// A collection that every agent watches in full. A server may reduce it to the fields that pod networking needs, and
/// merge its changes (ADR 116).
/// </summary>
public sealed class CompactQuery
{
    /// <summary>The query parameter that permits this, and a response in gzip. Other servers ignore it.</summary>
    public const string Parameter = "compact";

    private CompactQuery(ResourceDescriptor resource, string? labels = null, string? fields = null)
    {
        Resource = resource;
        Query = new(null, labels, fields) { IsCompact = true };
    }

    public static CompactQuery Nodes { get; } = new(Node.Resource, labels: $"{Node.SimulatedLabel}!=true");

    public static CompactQuery Services { get; } = new(Service.Resource);

    public static CompactQuery LoadBalancers { get; } = new(Service.Resource, fields: "spec.type=LoadBalancer");

    public static CompactQuery EndpointSlices { get; } = new(EndpointSlice.Resource);

    public static CompactQuery PolicyPeers { get; } = new(Pod.Resource, fields: NetworkPolicyView.PeerSelector);

    public ResourceDescriptor Resource { get; }

    public ListQuery Query { get; }
}
