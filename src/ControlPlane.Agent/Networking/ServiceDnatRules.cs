using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Agent.Networking;

/// <summary>
/// Translates Services into DNAT rules from each address and port to the ready endpoints, falling back to those that
/// are terminating but still serving. Pure.
/// </summary>
internal static class ServiceDnatRules
{
    /// <param name="node">This node's name. A <c>Local</c> traffic policy selects only its endpoints.</param>
    /// <param name="onFailure">
    /// Called for a Service whose translation throws, which is then skipped. If null, the exception propagates.
    /// </param>
    public static ImmutableArray<DnatRule> Of(IEnumerable<Service> services, IEnumerable<EndpointSlice> slices,
        string node, Action<Service, Exception>? onFailure = null)
    {
        var byService = slices.ToLookup(slice => (slice.Metadata.Namespace, slice.ServiceName));
        var forwards = ImmutableArray.CreateBuilder<DnatRule>();
        foreach (var service in services)
        {
            try
            {
                var serviceSlices = byService[(service.Metadata.Namespace, service.Metadata.Name)];
                forwards.AddRange(Of(service, [.. serviceSlices], node));
            }
            catch (Exception error) when (onFailure is not null)
            {
                onFailure(service, error);
            }
        }

        return forwards.ToImmutable();
    }

    /// <summary>Returns one rule for each port of a LoadBalancer, on this node's address.</summary>
    public static List<DnatRule> ForLoadBalancer(
        Service service, List<EndpointSlice> serviceSlices, string node, IPAddress nodeAddress)
    {
        // An IPv6 range must match no client, instead of leaving the list empty and the port open to all.
        var sources = (service.Spec.LoadBalancerSourceRanges ?? [])
            .Select(text => Ipv4Cidr.TryParse(text) ?? new(IPAddress.Any, 32)).ToImmutableArray();
        var only = service.Spec.ExternalTrafficPolicy == "Local" ? node : null;
        return [.. service.Spec.Ports.Select(port =>
        {
            var all = TargetsOf(serviceSlices, port, null, _ => true);
            return RuleOf(service, serviceSlices, port, nodeAddress, port.Port, only) with
            {
                Sources = sources,
                PortUse = all.IsEmpty ? LoadBalancerUse.Idle
                    : all.Contains(new(nodeAddress, port.Port)) ? LoadBalancerUse.BoundByPod : LoadBalancerUse.Proxied,
            };
        })];
    }

    private static List<DnatRule> Of(Service service, List<EndpointSlice> serviceSlices, string node)
    {
        var forwards = new List<DnatRule>();

        // Headless and ExternalName Services have no cluster IP.
        if (!IPAddress.TryParse(service.Spec.ClusterIP, out var address) || !IsIpv4(address)) return forwards;
        foreach (var port in service.Spec.Ports)
        {
            DnatRule From(IPAddress? entry, int number, string? policy) =>
                RuleOf(service, serviceSlices, port, entry, number, policy == "Local" ? node : null);

            forwards.Add(From(address, port.Port, service.Spec.InternalTrafficPolicy));
            if (port.NodePort is > 0 and var own) forwards.Add(From(null, own, service.Spec.ExternalTrafficPolicy));
        }

        return forwards;
    }

    /// <param name="only">The node to which the targets are limited, or null.</param>
    private static DnatRule RuleOf(
        Service service, List<EndpointSlice> slices, ServicePort port, IPAddress? entry, int number, string? only)
    {
        var protocol = DnatRule.ProtocolOf(port.Protocol);
        var ready = TargetsOf(slices, port, only, IsReady);
        var draining = TargetsOf(slices, port, only, IsDraining);
        return new(entry, protocol, number, ready.IsEmpty ? draining : ready)
        {
            IsSticky = service.Spec.SessionAffinity == "ClientIP",
            Draining = protocol == DnatRule.Udp && !ready.IsEmpty ? draining : [],
            DropsPackets = only is not null && ready.IsEmpty && draining.IsEmpty
                && !TargetsOf(slices, port, null, one => IsReady(one) || IsDraining(one)).IsEmpty,
        };
    }

    private static bool IsReady(SliceEndpoint endpoint) => endpoint.Conditions?.Ready != false;

    private static bool IsDraining(SliceEndpoint endpoint) =>
        endpoint.Conditions is { Ready: false, Serving: not false, Terminating: true };

    // Sorted, so that the rules are rewritten only if the targets change.
    private static ImmutableArray<IPEndPoint> TargetsOf(
        List<EndpointSlice> slices, ServicePort port, string? node, Func<SliceEndpoint, bool> isUsable) =>
    [
        .. slices.SelectMany(slice => slice.Ports
            .Where(own => (own.Name ?? "") == (port.Name ?? "") && own.Port is > 0 and <= IPEndPoint.MaxPort)
            .SelectMany(own => slice.Endpoints.Where(isUsable)
                .Where(endpoint => node is null || endpoint.NodeName == node)
                .SelectMany(endpoint => endpoint.Addresses.Take(1))
                .Select(text => IPAddress.TryParse(text, out var address) && IsIpv4(address)
                    ? new IPEndPoint(address, own.Port) : null)))
            .OfType<IPEndPoint>().Distinct().OrderBy(target => target.ToString(), StringComparer.Ordinal),
    ];

    private static bool IsIpv4(IPAddress address) => address.AddressFamily == AddressFamily.InterNetwork;
}
