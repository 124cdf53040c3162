using System.Net.WebSockets;
using System.Text.Json;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Agents;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.ApiServer.Http;
using ControlPlane.Replica;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>Lets the other servers reach this server's agents. See <see cref="RelayClient"/>.</summary>
internal sealed class RelayEndpoint(
    AgentConnections agents, AgentSessions sessions, IReplicatedStore store, CancellationToken stopping)
{
    private const int BufferSizeBytes = 64 * 1024;

    public static bool Serves(string? path) => path == ServerRoutes.AgentRelay;

    public async Task ServeAsync(HttpContext http)
    {
        // A listed address can lead to another server than the one that published it.
        var request = http.Request;
        var self = store.Leadership.Self.ToString();
        if (!http.WebSockets.IsWebSocketRequest || request.Text("member") != self)
        {
            throw ApiErrors.BadRequest($"{ServerRoutes.AgentRelay} is a WebSocket that needs ?member={self} here");
        }

        using var ending = CancellationTokenSource.CreateLinkedTokenSource(http.RequestAborted, stopping);
        try
        {
            if (request.Text("subscriber") is { Length: > 0 } member) await PublishAsync(http, member, ending.Token);
            else if (agents.FindLocal(request.Number("agent") ?? 0) is not { } agent)
            {
                throw ApiErrors.ServiceUnavailable("the agent has disconnected; try again when it reconnects");
            }
            else if (request.Text("session") is { Length: > 0 } node) await SpliceAsync(http, agent, node, ending);
            else await ForwardAsync(http, agent, ending);
        }
        catch (Exception exception) when (SessionEnd.Is(exception))
        {
            http.Abort();
        }
    }

    private async Task PublishAsync(HttpContext http, string member, CancellationToken cancellationToken)
    {
        using var socket = await http.WebSockets.AcceptWebSocketAsync();
        var link = new RelayLink(socket, agents.Time);
        agents.Subscribe(link, member);
        try
        {
            await link.RunAsync(message =>
            {
                if (message.Ping) agents.FindLocal(message.Agent)?.PingForPeer();
                else if (message.Heard is { } ack) agents.FindLocal(message.Agent)?.Post(new() { Heard = ack });
            }, cancellationToken);
        }
        finally
        {
            agents.Unsubscribe(link);
        }
    }

    // The peer sends one request, and gets binary chunks and then a StreamEnd.
    private static async Task ForwardAsync(HttpContext http, AgentConnection agent, CancellationTokenSource ending)
    {
        using var socket = await WebSocketBody.AcceptPeerAsync(http);
        var peer = new MessageSocket(socket, BufferSizeBytes);
        var token = ending.Token;
        if (await peer.ReceiveAsync(token) is not var (_, bytes)) return;
        await using var response = await agent.RequestAsync(
            JsonSerializer.Deserialize(bytes.Span, AgentStreamJson.Default.AgentStreamMessage)!, token);
        await JoinAsync(peer.ReceiveAsync(token), RespondAsync(), ending);

        async Task RespondAsync()
        {
            var end = new StreamEnd(0, null);
            try
            {
                await foreach (var chunk in response.ReadAllAsync(token))
                {
                    await peer.SendAsync(chunk, WebSocketMessageType.Binary, token, token);
                }
            }
            catch (ApiException rejection)
            {
                end = new(0,
                    new AgentRefusal(rejection.Status.Code, rejection.Status.Reason, rejection.Status.Message));
            }

            await peer.SendAsync(JsonSerializer.SerializeToUtf8Bytes(end, AgentStreamJson.Default.StreamEnd),
                WebSocketMessageType.Text, token, token);
        }
    }

    private async Task SpliceAsync(HttpContext http, AgentConnection agent, string node, CancellationTokenSource ending)
    {
        await using var session = await sessions.DialAsync(agent, node, ending.Token);
        using var peer = await WebSocketBody.AcceptPeerAsync(http);
        await JoinAsync(FromPeerAsync(), CopyAsync(session.Socket, peer, ending.Token), ending);

        async Task FromPeerAsync()
        {
            await CopyAsync(peer, session.Socket, ending.Token);
            // After its close frame, the peer may still read the agent's output.
            await Task.Delay(Timeout.InfiniteTimeSpan, agents.Time, ending.Token);
        }
    }

    // Waits for the peer to disconnect first, because a reset could discard output that it has not read.
    private static async Task JoinAsync(Task fromPeer, Task toPeer, CancellationTokenSource ending)
    {
        try
        {
            await await Task.WhenAny(fromPeer, toPeer);
            await fromPeer;
        }
        finally
        {
            await ending.CancelAsync();
            await Task.WhenAll(fromPeer, toPeer).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async Task CopyAsync(WebSocket from, WebSocket to, CancellationToken cancellationToken)
    {
        var buffer = new byte[BufferSizeBytes].AsMemory();
        for (var isClosed = false; !isClosed;)
        {
            var part = await from.ReceiveAsync(buffer, cancellationToken);
            isClosed = part.MessageType == WebSocketMessageType.Close;
            try
            {
                if (isClosed) await to.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, cancellationToken);
                else await to.SendAsync(buffer[..part.Count], part.MessageType, part.EndOfMessage, cancellationToken);
            }
            catch (WebSocketException)
            {
                // The opposite direction ends the session, after it has delivered the remaining output.
            }
        }
    }
}
