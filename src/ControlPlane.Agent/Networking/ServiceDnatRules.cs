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

    private static List<DnatRule> Of(Service service, List<EndpointSlice> serviceSlices, string node)
    {
        var forwards = new List<DnatRule>();

        // Headless and ExternalName Services have no cluster IP.
        if (!IPAddress.TryParse(service.Spec.ClusterIP, out var address) || !IsIpv4(address)) return forwards;
        foreach (var port in service.Spec.Ports)
        {
            var protocol = DnatRule.ProtocolOf(port.Protocol);
            DnatRule From(IPAddress? entry, int number, string? policy)
            {
                var only = policy == "Local" ? node : null;
                var ready = TargetsOf(serviceSlices, port, only, IsReady);
                var draining = TargetsOf(serviceSlices, port, only, IsDraining);
                return new(entry, protocol, number, ready.IsEmpty ? draining : ready)
                {
                    IsSticky = service.Spec.SessionAffinity == "ClientIP",
                    Draining = protocol == DnatRule.Udp && !ready.IsEmpty ? draining : [],
                    DropsPackets = only is not null && ready.IsEmpty && draining.IsEmpty
                        && !TargetsOf(serviceSlices, port, null, one => IsReady(one) || IsDraining(one)).IsEmpty,
                };
            }

            forwards.Add(From(address, port.Port, service.Spec.InternalTrafficPolicy));
            if (port.NodePort is > 0 and var own) forwards.Add(From(null, own, service.Spec.ExternalTrafficPolicy));
        }

        return forwards;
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
