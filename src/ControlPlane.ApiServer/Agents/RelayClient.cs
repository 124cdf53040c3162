using System.Net;
using System.Net.Security;
using System.Net.WebSockets;
using ControlPlane.ApiServer.Authorization;

namespace ControlPlane.ApiServer.Agents;

/// <summary>Another server, as Endpoints <c>default/kubernetes</c> lists it.</summary>
internal sealed record RelayPeer(string Member, Uri Url);

/// <summary>
/// Opens WebSockets to another server's <see cref="ServerRoutes.AgentRelay"/>. A failure is an
/// <see cref="ApiException"/> with status 503. Thread-safe.
/// </summary>
internal sealed class RelayClient(RelayPeer peer, Func<SslClientAuthenticationOptions> tls) : IDisposable
{
    private static readonly TimeSpan OpenTimeout = TimeSpan.FromSeconds(15), KeepAlive = TimeSpan.FromSeconds(10);

    private readonly HttpMessageInvoker _shared = CreateInvoker(tls());

    public Task<WebSocket> SubscribeAsync(string self, CancellationToken cancellationToken) =>
        OpenAsync($"subscriber={self}", _shared, KeepAlive, cancellationToken);

    public Task<WebSocket> OpenRequestAsync(long agent, CancellationToken cancellationToken) =>
        OpenAsync($"agent={agent}", _shared, Timeout.InfiniteTimeSpan, cancellationToken);

    /// <summary>Uses a new connection, because unread input would fill the shared one's window (ADR 4).</summary>
    public async Task<WebSocket> OpenSessionAsync(long agent, string node, CancellationToken cancellationToken)
    {
        using var http = CreateInvoker(tls());
        return await OpenAsync(
            $"agent={agent}&session={Uri.EscapeDataString(node)}", http, Timeout.InfiniteTimeSpan, cancellationToken);
    }

    public void Dispose() => _shared.Dispose();

    private static HttpMessageInvoker CreateInvoker(SslClientAuthenticationOptions tls) => new(HttpHandlers.Create(
        tls, ProxyPolicy.Direct, handler => handler.EnableMultipleHttp2Connections = true));

    private async Task<WebSocket> OpenAsync(
        string query, HttpMessageInvoker http, TimeSpan keepAliveTimeout, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(OpenTimeout);
        var socket = new ClientWebSocket();
        socket.Options.KeepAliveInterval = KeepAlive;
        socket.Options.KeepAliveTimeout = keepAliveTimeout;
        socket.Options.HttpVersion = http == _shared ? HttpVersion.Version20 : HttpVersion.Version11;
        socket.Options.HttpVersionPolicy = HttpVersionPolicy.RequestVersionExact;
        socket.Options.SetRequestHeader("Host", HttpHandlers.ResumableHostOf(peer.Url));
        try
        {
            var url = $"wss://{peer.Url.Authority}{ServerRoutes.AgentRelay}?member={peer.Member}&{query}";
            await socket.ConnectAsync(new(url), http, timeout.Token);
            return socket;
        }
        catch (Exception failure) when (failure is WebSocketException or OperationCanceledException)
        {
            socket.Dispose();
            cancellationToken.ThrowIfCancellationRequested();
            throw ApiErrors.ServiceUnavailable($"cannot reach the agent through server {peer.Url.Authority}: "
                + $"{failure.GetBaseException().Message.TrimEnd('.')}; try again when it reconnects");
        }
    }
}
