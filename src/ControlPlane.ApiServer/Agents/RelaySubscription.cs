using System.Net.Security;
using System.Net.WebSockets;
using ControlPlane.Api.Wire;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Agents;

/// <summary>Keeps a link to another server open, and registers that server's agents while it is.</summary>
internal sealed class RelaySubscription(RelayPeer peer, AgentConnections connections, ILogger logger) : IAsyncDisposable
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);

    private readonly TaskSupervisor _tasks = new(logger, connections.Time);
    private readonly Dictionary<long, RelayedAgent> _agents = [];
    private long _linkedAt;

    public RelayPeer Peer => peer;

    public int AgentCount => _agents.Count;

    /// <summary>The node grace period that the server last announced.</summary>
    public double GraceSeconds { get; private set; } = double.MaxValue;

    /// <summary>The time since the link was opened, or null if there is none.</summary>
    public TimeSpan? Uptime =>
        Volatile.Read(ref _linkedAt) is not 0 and var since ? connections.Time.GetElapsedTime(since) : null;

    public void Start(string self, Func<SslClientAuthenticationOptions> tls) => _tasks.Run("agent-relay", async token =>
    {
        while (true)
        {
            using (var client = new RelayClient(peer, tls)) await SubscribeAsync(client, self, token);
            await Task.Delay(RetryInterval, connections.Time, token);
        }
    });

    public ValueTask DisposeAsync() => _tasks.DisposeAsync();

    private async Task SubscribeAsync(RelayClient client, string self, CancellationToken cancellationToken)
    {
        // Not disposed: it has no timer, and requests may still use its token.
        var unlinked = new CancellationTokenSource();
        try
        {
            using var socket = await client.SubscribeAsync(self, cancellationToken);
            Volatile.Write(ref _linkedAt, connections.Time.GetTimestamp());
            var link = new RelayLink(socket, connections.Time);
            await link.RunAsync(message => Handle(message, link, client, unlinked.Token), cancellationToken);
        }
        catch (Exception failure) when (failure is ApiException or WebSocketException or OperationCanceledException)
        {
            logger.LogDebug("no relay from {Server}: {Reason}", peer.Url.Authority, failure.Message);
        }
        finally
        {
            Volatile.Write(ref _linkedAt, 0);
            foreach (var agent in _agents.Values) connections.Remove(agent, isDisconnected: false);
            _agents.Clear();
            await unlinked.CancelAsync();
        }
    }

    private void Handle(RelayMessage message, RelayLink link, RelayClient client, CancellationToken unlinked)
    {
        var id = message.Agent;
        var time = connections.Time;
        var agent = _agents.GetValueOrDefault(message.Agent);
        if (message.Nodes is { } nodes)
        {
            agent ??= _agents[id] = new(id, link, client, time, unlinked)
            {
                ConnectedAt = time.GetTimestamp() - (long)(message.AgeSeconds * time.TimestampFrequency),
                Instance = message.Instance,
            };
            connections.Register(agent, nodes);
        }
        else if (message.Beat is { } heartbeat)
        {
            if (connections.OnHeartbeat?.Invoke(heartbeat) is { } ack) link.Post(new(id) { Heard = ack });
        }
        else if (message.Result == PingResult.Disconnected && _agents.Remove(id, out var gone))
        {
            connections.Remove(gone, isDisconnected: true);
        }
        else if (message.Result is { } result) agent?.OnResult(result);
        else if (message.GraceSeconds is { } seconds) GraceSeconds = seconds;
    }
}
