using System.Net.WebSockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Authentication;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Agents;

/// <summary>Accepts the streams that agents open, and reports which of a node's streams respond.</summary>
internal sealed class AgentStreamEndpoint(AgentConnections agents, CancellationToken stopping)
{
    // Delays only the successor of an agent whose host has neither closed nor reset its connection.
    private static readonly TimeSpan PingTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan PingPollInterval = TimeSpan.FromMilliseconds(20);

    public static bool Serves(PathString path) => path == AgentStream.Path || path == AgentStream.LiveAgentsPath;

    public Task ServeAsync(HttpContext http) =>
        http.Request.Path == AgentStream.LiveAgentsPath ? ListLiveAgentsAsync(http) : AcceptAsync(http);

    private async Task ListLiveAgentsAsync(HttpContext http)
    {
        if (!HttpMethods.IsGet(http.Request.Method)) throw ApiErrors.MethodNotAllowed();
        var node = http.Request.Query["node"].ToString();
        if (node.Length == 0) throw ApiErrors.BadRequest("node: is required; add ?node=NAME");
        if (NodeScope.Of(http.Caller()) is { } scope && !scope.Covers(node))
        {
            throw ApiErrors.ForbiddenPath($"this agent's certificate is for node {scope}");
        }

        var pinged = agents.PingableOf(node);
        pinged.ForEach(agent => agent.Ping());
        await Poll.UntilAsync(() => Task.FromResult(StillOpen().All(HasResponded)),
            PingPollInterval, PingTimeout, agents.Time, http.RequestAborted);
        var instances = StillOpen().Where(HasResponded).Select(agent => (JsonNode)(agent.Instance ?? ""));
        var response = new JsonObject { ["instances"] = new JsonArray([.. instances]) };
        http.Response.ContentType = "application/json";
        await http.Response.WriteAsync(response.ToJsonString(), http.RequestAborted);

        IEnumerable<IAgent> StillOpen() => agents.PingableOf(node).Intersect(pinged);
    }

    private static bool HasResponded(IAgent agent) => agent.PingResult == PingResult.Responded;

    private async Task AcceptAsync(HttpContext http)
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
