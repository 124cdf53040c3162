using System.Net.WebSockets;
using System.Text.Json;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Authentication;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Agents;

/// <summary>Accepts the streams that agents open (<see cref="AgentStream.Path"/>).</summary>
internal sealed class AgentStreamEndpoint(AgentConnections agents, CancellationToken stopping)
{
    public static bool Serves(PathString path) => path == AgentStream.Path;

    public async Task ServeAsync(HttpContext http)
    {
        if (!http.WebSockets.IsWebSocketRequest)
        {
            throw ApiErrors.BadRequest($"{AgentStream.Path} is a WebSocket; this request asks for no upgrade");
        }

        using var socket = await http.WebSockets.AcceptWebSocketAsync();
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, stopping);
        try
        {
            await new AgentConnection(socket, agents, NodeScope.Of(http.Caller())).RunAsync(ending.Token);
            if (socket.State == WebSocketState.CloseReceived)
            {
                await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, ending.Token);
            }
        }
        catch (Exception invalid) when (invalid is InvalidDataException or JsonException)
        {
            // A WebSocket close reason is limited to 123 bytes.
            await socket.CloseOutputAsync(
                WebSocketCloseStatus.PolicyViolation, invalid.Message.Length > 100
                    ? invalid.Message[..100] : invalid.Message,
                CancellationToken.None);
        }
        catch (Exception exception) when (exception is OperationCanceledException or WebSocketException)
        {
            // The connection broke or the server is stopping. Either way the agent reconnects.
            socket.Abort();
        }
    }
}
