using ControlPlane.ApiServer.Authentication;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Protocol;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Live;

/// <summary>
/// Sends a WebSocket client the reason before its connection ends with its credential. A hub cannot do this itself,
/// because only the lifetime manager can write a close message with an error.
/// </summary>
internal sealed class LiveHubConnections(ILogger<DefaultHubLifetimeManager<LiveHub>> logger)
    : DefaultHubLifetimeManager<LiveHub>(logger)
{
    public override Task OnConnectedAsync(HubConnectionContext connection)
    {
        if (connection.GetHttpContext()?.Features.Get<CredentialEnd>() is { } end)
        {
            end.Close = reason => _ = CloseAsync(connection, reason);
        }

        return base.OnConnectedAsync(connection);
    }

    // WriteAsync logs its own failures. A client with a new token may reconnect.
    private static async Task CloseAsync(HubConnectionContext connection, string reason)
    {
        await connection.WriteAsync(new CloseMessage($"Unauthorized: {reason}", allowReconnect: true));
        connection.Abort();
    }
}
