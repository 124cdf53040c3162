using System.Net;
using System.Net.Sockets;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Views;
using ControlPlane.IngressProxy.Upstreams;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.IngressProxy;

/// <summary>
/// Tells a load balancer or the agent whether this node should get visitors (ADR 224). The result depends neither on
/// the servers nor on any app, whose faults would take out all nodes at once. Thread-safe.
/// </summary>
/// <param name="reaches">Probes another node's tunnel address from this node's.</param>
internal sealed class NodeHealth(Func<IPAddress, IPAddress, Task<bool>> reaches, TimeProvider time)
{
    // A single silent peer is as likely to be at fault as this node.
    private const int PeersMin = 2, PeersMax = 16;

    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromMilliseconds(400);

    // Anyone can request the endpoint, so requests share their probes.
    private static readonly TimeSpan ResultLifetime = TimeSpan.FromSeconds(1);

    private static readonly LocalResponse Healthy = new(200, "ok");
    private static readonly LocalResponse ShuttingDown = new(503, "this node is shutting down");
    private static readonly LocalResponse Isolated = new(503, "this node reaches no other on the pod network");

    private readonly Lock _lock = new();
    private Node? _own;
    private List<Node> _ingressNodes = [];
    private Task<LocalResponse> _result = Task.FromResult(Healthy);
    private TimeSpan _expiry;

    public NodeHealth(TimeProvider time) : this((own, peer) => ProbeAsync(own, peer, time), time)
    {
    }

    public void SetNodes(Node own, List<Node> ingressNodes)
    {
        lock (_lock)
        {
            _own = own;
            _ingressNodes = ingressNodes;
        }
    }

    /// <summary>Returns a handler that serves the endpoint for every host, and passes other requests on.</summary>
    public RequestDelegate Before(RequestDelegate next) => context =>
        context.Request.Path.Value == FloatingAddress.HealthPath ? RespondAsync(context.Response) : next(context);

    public Task<LocalResponse> CheckAsync()
    {
        lock (_lock)
        {
            if (_own is null || !_result.IsCompleted || time.GetUptime() < _expiry) return _result;
            _expiry = time.GetUptime() + ResultLifetime;
            return _result = EvaluateAsync(_own, _ingressNodes);
        }
    }

    private async Task RespondAsync(HttpResponse response)
    {
        var result = await CheckAsync();
        response.Headers.CacheControl = "no-store";
        await result.WriteAsync(response);
    }

    private async Task<LocalResponse> EvaluateAsync(Node own, List<Node> ingressNodes)
    {
        if (own.Status.Conditions.Find("Ready")?.Reason == Node.ShutdownReason) return ShuttingDown;
        var peers = ingressNodes.Where(node => node.IsReady && node.Metadata.Name != own.Metadata.Name)
            .Select(TunnelAddressOf).OfType<IPAddress>().Shuffle().Take(PeersMax).ToList();
        if (peers.Count < PeersMin || TunnelAddressOf(own) is not { } source) return Healthy;
        var results = await Task.WhenAll(peers.Select(peer => reaches(source, peer)));

        // One lost packet is not a fault.
        if (!results.Contains(true)) results = await Task.WhenAll(peers.Select(peer => reaches(source, peer)));
        return results.Contains(true) ? Healthy : Isolated;
    }

    private static IPAddress? TunnelAddressOf(Node node) => ApiAddresses.Ipv4Range(node.Spec.PodCIDR)?.BaseAddress;

    // On a node without a tunnel, the probe would leave through the default gateway. Connecting UDP sends nothing.
    private static async Task<bool> ProbeAsync(IPAddress own, IPAddress peer, TimeProvider time)
    {
        try
        {
            using var route = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
            route.Connect(peer, 1);
            var isTunneled = own.Equals((route.LocalEndPoint as IPEndPoint)?.Address);
            return !isTunneled || await KernelProbe.RespondsAsync(peer, ProbeTimeout, time, CancellationToken.None);
        }
        catch (SocketException)
        {
            // A local error proves nothing about the pod network.
            return true;
        }
    }
}
