using System.Net.WebSockets;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Platform;

namespace ControlPlane.Cli;

/// <summary>Opens WebSockets to a server.</summary>
internal static class ApiSockets
{
    public static async Task<WebSocket> ConnectAsync(ClientConfig config, Uri address, TimeSpan connectTimeout,
        Action<ClientWebSocketOptions> configure, CancellationToken cancellationToken)
    {
        // A handler per socket picks up rotated CAs. An upgraded connection outlives its handler.
        using var http = new HttpMessageInvoker(HttpHandlers.Create(
            ClientTls.Of(config), HttpHandlers.ProxyFor(address), handler => handler.ConnectTimeout = connectTimeout));
        var socket = new ClientWebSocket();
        socket.Options.KeepAliveInterval = TimeSpan.FromSeconds(15);
        configure(socket.Options);
        if (config.BearerToken is { } token) socket.Options.SetRequestHeader("Authorization", $"Bearer {token()}");
        try
        {
            await socket.ConnectAsync(address, http, cancellationToken);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
