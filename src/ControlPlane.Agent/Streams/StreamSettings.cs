using System.Collections.Immutable;
using System.Net.WebSockets;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Wire;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Streams;

/// <summary>The part of an agent's settings that its log streams need.</summary>
internal sealed record StreamSettings
{
    /// <summary>Reads Endpoints <c>default/kubernetes</c>.</summary>
    public required IResourceClient Client { get; init; }

    /// <summary>The servers to open streams to until the Endpoints name any; may be empty.</summary>
    public required ImmutableArray<Uri> Servers { get; init; }

    /// <summary>Told the servers after each look at the Endpoints.</summary>
    public required Action<ImmutableArray<Uri>> OnServersKnown { get; init; }

    /// <summary>Opens a WebSocket with the agent's credentials; null: without any.</summary>
    public required Func<Uri, CancellationToken, Task<WebSocket>>? ConnectAsync { get; init; }

    /// <summary>Completes when all nodes of the agent are in the API.</summary>
    public required Task WhenRegistered { get; init; }

    /// <summary>Told the answers to beats, on any thread.</summary>
    public required Action<BeatAnswer> OnHeard { get; init; }

    public required TimeProvider Time { get; init; }

    /// <summary>Spreads retries. Any thread uses it.</summary>
    public required Random Chance { get; init; }

    public required ILogger Logger { get; init; }
}
