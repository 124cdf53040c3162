using System.Net;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;

namespace ControlPlane.Agent.Networking.State;

/// <summary>What a candidate for the floating address needs from the API. Pure.</summary>
/// <param name="Address">The cluster's setting, which may be invalid.</param>
/// <param name="ProxyListen">The port or <c>IP:PORT</c> on which the node's ingress proxy serves HTTP.</param>
internal sealed record FloatingPlan(string Address, string ProxyListen)
{
    public bool IsCordoned { get; init; }

    /// <summary>The port of this host's server, or null if it has none.</summary>
    public int? ApiPort { get; init; }

    /// <summary>A ready server that stands in while this host's is not, so that the address need not move.</summary>
    public IPEndPoint? OtherServer { get; init; }

    /// <summary>The proxy's port, or null if it does not listen on all addresses.</summary>
    public int? ProxyPort
    {
        get
        {
            var colon = ProxyListen.LastIndexOf(':');
            var isWildcard = ProxyListen[..(colon + 1)] is "" or ":" or "0.0.0.0:" or "[::]:";
            return isWildcard && ushort.TryParse(ProxyListen[(colon + 1)..], out var port) ? port : null;
        }
    }

    /// <param name="apiSlices">Those of the Service <c>default/kubernetes</c>.</param>
    public static FloatingPlan Of(string address, Node node, IPAddress nodeAddress, List<EndpointSlice> apiSlices)
    {
        var servers = (
            from slice in apiSlices
            from port in slice.Ports
            from endpoint in slice.Endpoints
            let host = ApiAddresses.Ipv4Address(endpoint.Addresses.FirstOrDefault())
            where host is not null && port.Port is > 0 and <= IPEndPoint.MaxPort
            select (Endpoint: new IPEndPoint(host, port.Port), IsReady: endpoint.Conditions?.Ready != false)).ToList();
        var own = servers.Find(server => server.Endpoint.Address.Equals(nodeAddress));
        return new(address, node.Metadata.Annotations?.GetValueOrDefault(BuiltInIngress.HttpAnnotation) ?? "80")
        {
            IsCordoned = node.Spec.Unschedulable,
            ApiPort = own.Endpoint?.Port,
            OtherServer = own.IsReady ? null : servers.Find(server => server.IsReady).Endpoint,
        };
    }

    public static FloatingPlan? Read(JsonNode json)
    {
        if (json.TextOrNull("address") is not { } address) return null;
        return new(address, json.Text("proxyListen"))
        {
            IsCordoned = json.Flag("isCordoned") == true,
            ApiPort = (int?)json.Number("apiPort"),
        };
    }

    public JsonObject ToJson() => new()
    {
        ["address"] = Address,
        ["proxyListen"] = ProxyListen,
        ["isCordoned"] = IsCordoned,
        ["apiPort"] = ApiPort,
    };
}
