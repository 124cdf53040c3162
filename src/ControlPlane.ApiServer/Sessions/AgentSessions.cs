using System.Collections.Concurrent;
using System.Net.WebSockets;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Agents;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Http;
using ControlPlane.ApiServer.Pipeline;
using ControlPlane.ApiServer.Reads;
using Microsoft.AspNetCore.Http;

namespace ControlPlane.ApiServer.Sessions;

/// <summary>Opens sessions with agents. Agents accept no connections, so the server asks them to dial back.</summary>
internal sealed class AgentSessions(
    ApiPipeline pipeline, AgentConnections agents, TimeProvider time, CancellationToken stopping)
{
    private static readonly TimeSpan AgentTimeout = TimeSpan.FromSeconds(2);

    // An agent older than this server may not support the request.
    private static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<string, Expected> _expected = new(StringComparer.Ordinal);

    public static bool Serves(PathString path) => path == PodSession.Path;

    /// <summary>Opens a session with a pod's agent.</summary>
    /// <param name="createRequest">Builds the request from the pod.</param>
    /// <exception cref="ApiException">
    /// The pod does not exist, or its agent is disconnected or rejects the request.
    /// </exception>
    public async Task<AgentSession> OpenAsync(
        ResourceKey key, Func<JsonObject, SessionRequest> createRequest, CancellationToken cancellationToken)
    {
        var pod = (await pipeline.GetAsync(key, Freshness.Consistent, cancellationToken)).ToDocument();
        var request = createRequest(pod);
        return await OpenAsync(HostOf(pod, key), request, cancellationToken);
    }

    /// <summary>Opens a session with a node's agent.</summary>
    /// <exception cref="ApiException">The agent is disconnected or rejects the request.</exception>
    public async Task<AgentSession> OpenAsync(string node, SessionRequest request, CancellationToken cancellationToken)
    {
        if (await agents.FindAsync(node, AgentTimeout, cancellationToken) is not { } agent)
        {
            throw ApiErrors.ServiceUnavailable($"the agent of node \"{node}\" is not connected;"
                + " try again when it reconnects");
        }

        var session = agent is RelayedAgent relayed
            ? new(await relayed.DialSessionAsync(node, cancellationToken), relayed.Unlinked)
            : await DialAsync((AgentConnection)agent, node, cancellationToken);
        try
        {
            if (await session.BeginAsync(request, cancellationToken) is not { } rejection) return session;
            throw new ApiException(new ApiStatus(rejection.Code, rejection.Reason, rejection.Message));
        }
        catch (Exception exception)
        {
            await session.DisposeAsync();
            if (exception is not WebSocketException && !(session.IsLost && SessionEnd.Is(exception))) throw;
            throw ApiErrors.ServiceUnavailable($"the agent of node \"{node}\" disconnected: {exception.Message}");
        }
    }

    /// <exception cref="ApiException">The pod does not exist or is not bound.</exception>
    public async Task RequireHostAsync(ResourceKey key, CancellationToken cancellationToken) =>
        HostOf((await pipeline.GetAsync(key, Freshness.Consistent, cancellationToken)).ToDocument(), key);

    /// <summary>Accepts an agent's WebSocket and keeps the request open until the session ends.</summary>
    public async Task ServeAsync(HttpContext http)
    {
        if (!http.WebSockets.IsWebSocketRequest
            || !_expected.TryRemove(http.Request.Text(PodSession.Key), out var expected))
        {
            throw ApiErrors.BadRequest($"{PodSession.Path} is a WebSocket for an agent that was asked to open one");
        }

        if (NodeScope.Of(http.Caller()) is { } scope && !scope.Covers(expected.Node))
        {
            throw ApiErrors.ForbiddenPath($"this agent may not act for node {expected.Node}: its certificate is for"
                + $" {scope}");
        }

        var session = new AgentSession(await WebSocketBody.AcceptPeerAsync(http));
        expected.Session.SetResult(session);
        await session.WhenDisposed;
    }

    private static string HostOf(JsonObject pod, ResourceKey key) =>
        pod.Object("spec").Text("nodeName") is { Length: > 0 } node ? node
            : throw ApiErrors.BadRequest($"pod {key.Name} does not have a host assigned");

    /// <summary>Returns a session that has not begun.</summary>
    public async Task<AgentSession> DialAsync(AgentConnection agent, string node, CancellationToken cancellationToken)
    {
        var key = Convert.ToHexString(RandomNumberGenerator.GetBytes(16));
        var expected = new Expected(node, new(TaskCreationOptions.RunContinuationsAsynchronously));
        _expected[key] = expected;
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, stopping);
        try
        {
            await agent.DialSessionAsync(key, either.Token);
            return await expected.Session.Task.WaitAsync(DialTimeout, time, either.Token);
        }
        catch (Exception exception)
        {
            // The agent may have connected concurrently.
            if (!_expected.TryRemove(key, out _)) _ = DropAsync(expected.Session.Task);
            if (exception is not (TimeoutException or WebSocketException)) throw;
            throw ApiErrors.ServiceUnavailable($"the agent of node \"{node}\" did not open a session; it may be older"
                + " than this server");
        }
    }

    private static async Task DropAsync(Task<AgentSession> late) => await (await late).DisposeAsync();

    private sealed record Expected(string Node, TaskCompletionSource<AgentSession> Session);
}
