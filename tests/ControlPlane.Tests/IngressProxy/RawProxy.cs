using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.IngressProxy;
using ControlPlane.IngressProxy.Listeners;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.IngressProxy;

/// <summary>The proxy in process, with a raw socket as its only pod.</summary>
internal sealed class RawProxy : IAsyncDisposable
{
    private readonly List<RawPeer> _peers = [];

    public RawProxy(TimeProvider? time = null)
    {
        Pod.Start();
        Forwarder = new(time ?? TimeProvider.System, NullLogger.Instance)
        {
            Routes = IngressProxyTests.RoutesTo(IngressProxyTests.SliceOf("one", 1, PodPort)),
        };
        Listener = new(Forwarder.HandleAsync, null, TimeProvider.System);
    }

    public TcpListener Pod { get; } = new(IPAddress.Loopback, 0);

    public int PodPort => ((IPEndPoint)Pod.LocalEndpoint).Port;

    public IngressForwarder Forwarder { get; }

    public IngressListener Listener { get; }

    /// <summary>Makes the pod that of the app <c>shop</c>, whose Service has the UID <c>shop</c>.</summary>
    public void ServeApp(string? appProtocol = null, int? podPort = null)
    {
        var service = IngressProxyTests.ServiceOf("one", 1);
        var labels = ImmutableDictionary<string, string>.Empty.Add(AppLabels.App, "shop");
        service = service with
        {
            Metadata = service.Metadata with { Uid = "shop", Labels = labels },
            Spec = new() { Ports = [new() { Port = 80, AppProtocol = appProtocol }] },
        };
        var claims = IngressClaims.Of([IngressProxyTests.IngressOf("one", null, "/", 1)], [], []);
        Forwarder.Routes = new(claims, [service], [IngressProxyTests.SliceOf("one", 1, podPort ?? PodPort)]);
    }

    /// <summary>Opens a connection to the proxy and sends these bytes.</summary>
    public async Task<RawPeer> SendAsync(string bytes)
    {
        if (!Listener.IsListening) await Listener.ListenAsync("127.0.0.1:0", CancellationToken.None);
        _peers.Add(await RawPeer.ConnectAsync(Listener.Address));
        await _peers[^1].SendAsync(bytes);
        return _peers[^1];
    }

    /// <summary>Sends a request, and returns once the pod has read its head from a new connection.</summary>
    public async Task<(RawPeer Client, RawPeer Pod, string Head)> ForwardAsync(string request)
    {
        var client = await SendAsync(request);
        _peers.Add(await RawPeer.AcceptAsync(Pod));
        return (client, _peers[^1], await _peers[^1].ReadHeadAsync());
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var peer in _peers) peer.Dispose();
        Pod.Dispose();
        await Listener.DisposeAsync();
        Forwarder.Dispose();
    }
}
