using System.Net.WebSockets;
using ControlPlane.Agent.Usage;
using ControlPlane.Api.Wire;
using ControlPlane.Client.Http;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Streams;

/// <summary>The agent settings that its server streams need.</summary>
internal sealed record StreamSettings
{
    /// <summary>The client for reading Endpoints <c>default/kubernetes</c>.</summary>
    public required IResourceClient Client { get; init; }

    /// <summary>The client's connection if a stream can share it, and otherwise null.</summary>
    public ApiConnection? Connection =>
        Client is HttpResourceClient { Connection: { Affinity: not null } connection } ? connection : null;

    /// <inheritdoc cref="AgentHello.Instance"/>
    public string? Instance { get; init; }

    /// <summary>The servers to connect to. Updated after each read of the Endpoints object.</summary>
    public required KnownServers Servers { get; init; }

    /// <summary>Opens a WebSocket with the agent's credentials. If null, connects without credentials.</summary>
    public required Func<Uri, CancellationToken, Task<WebSocket>>? ConnectAsync { get; init; }

    /// <summary>Completes when all of the agent's nodes are registered.</summary>
    public required Task WhenRegistered { get; init; }

    /// <summary>Called with each heartbeat response, on any thread.</summary>
    public required Action<BeatAnswer> OnHeartbeatAck { get; init; }

    /// <summary>The maximum delay before connecting to a new server.</summary>
    public required PollInterval DiscoveryInterval { get; init; }

    public required AgentStatusReader Status { get; init; }

    public required TimeProvider Time { get; init; }

    /// <summary>The source of retry jitter. Must be thread-safe.</summary>
    public required Random Random { get; init; }

    public required ILogger Logger { get; init; }
}
