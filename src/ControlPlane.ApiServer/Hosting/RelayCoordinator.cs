using System.Net.Security;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Agents;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using Microsoft.Extensions.Logging;

namespace ControlPlane.ApiServer.Hosting;

/// <summary>
/// Subscribes to the agents of the other servers, announces to this server's agents whether one stream suffices, and
/// moves some of them to a server that has fewer (ADR 4).
/// </summary>
internal sealed class RelayCoordinator(
    AgentConnections connections, PipelineContext context, Func<SslClientAuthenticationOptions>? tls, ILogger logger)
{
    // The rate of the leader's pings (ADR 140). An agent must leave a server within three of their rounds.
    private const double KeepAlivesPerSecond = 500;

    // A move costs a handshake, so moves are slow, and a small difference causes none.
    private const int MovesPerRoundMax = 5, SurplusMin = 10;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan SubscriberTimeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan TargetUptimeMin = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan StartupPeriod = TimeSpan.FromMinutes(5);

    private readonly List<RelaySubscription> _subscriptions = [];
    private readonly long _startedAt = context.Time.GetTimestamp();
    private long _subscribedAt = context.Time.GetTimestamp();

    /// <summary>Returns how many agents a server moves in one round to the server that has the fewest.</summary>
    public static int MoveCount(int own, int fewest) =>
        own - fewest > Math.Max(SurplusMin, fewest / 4) ? MovesPerRoundMax : 0;

    /// <param name="isReady">Whether the store has caught up since the start, so that its floor is known.</param>
    public async Task RunAsync(Func<bool> isReady, CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                await SyncAsync(isReady());
                await context.Time.WaitForRoundAsync(Interval, cancellationToken);
            }
        }
        finally
        {
            await SubscribeAsync([]);
        }
    }

    private async Task SyncAsync(bool isReady)
    {
        var isAlone = context.Store.Members.Count <= 1;
        var hasLeader = context.Store.Leadership.Leader is not null;
        var canRelay = !isAlone && tls is not null;
        var self = context.Store.Leadership.Self.ToString();
        var listed = canRelay ? ListServers() : [];
        var others = listed.FindAll(one => one.Member != self);
        await SubscribeAsync(others.ConvertAll(one => new RelayPeer(one.Member, UrlOf(one))));

        // Without a leader, nothing marks a dead server as not ready. An election does not undo a fallback, though.
        var missing = others.Find(one => one.IsReady && !connections.HasSubscriber(one.Member));
        if (missing is null || (!hasLeader && connections.Settings.Relays)) _subscribedAt = context.Time.GetTimestamp();

        // In a large cluster a subscriber can wait behind the agents' handshakes, which more streams would multiply.
        var timeout = SubscriberTimeout * Math.Max(1, connections.Settings.KeepAliveSeconds);
        var isBlocked = missing is not null && context.Time.GetElapsedTime(_subscribedAt) > timeout;
        if (isBlocked && isReady && connections.Settings.Relays)
        {
            logger.LogWarning("server {Host}:{Port} does not reach this server's API port, so agents connect to every "
                + "server; check the firewall and --advertise", missing!.Host, missing.Port);
        }

        connections.Settings = connections.Settings with
        {
            // Any server can become the leader, so agents use the shortest grace period.
            NodeGraceSeconds = _subscriptions.Select(one => one.GraceSeconds).Append(connections.GraceSeconds).Min(),
            Relays = isAlone || !isReady || (canRelay && !isBlocked),
            KeepAliveSeconds = isAlone ? 0 : KeepAliveSeconds(),
            IsStale = context.Staleness.Reason is not null,
            Url = listed.Find(one => one.Member == self) is { } own ? UrlOf(own).AbsoluteUri : null,
        };
        connections.Expire();

        // A stale or isolated server sends no keep-alives, so that agents of any release look for another one.
        var isIsolated = !hasLeader && _subscriptions.TrueForAll(one => one.Uptime is null);
        var isUsable = !isIsolated && !connections.Settings.IsStale;
        var local = connections.Local;
        foreach (var agent in local) agent.SendSettings(isKeepAlive: isUsable);
        if (isUsable) Rebalance(local.FindAll(agent => agent.IsOnlyStream));
    }

    private static Uri UrlOf(ListedServer server) => new UriBuilder("https", server.Host, server.Port).Uri;

    private List<ListedServer> ListServers()
    {
        var key = EndpointPublisher.Key;
        return context.Store.Latest.Find(key.Resource, key.Namespace, key.Name) is not { } record ? []
            : [.. ServerAddresses.Read(StoredObjects.ToDocument(record)).Where(one => one.Member != "")];
    }

    private async Task SubscribeAsync(List<RelayPeer> peers)
    {
        foreach (var gone in _subscriptions.FindAll(one => !peers.Contains(one.Peer)))
        {
            _subscriptions.Remove(gone);
            await gone.DisposeAsync();
        }

        foreach (var peer in peers.Where(peer => !_subscriptions.Exists(one => one.Peer == peer)))
        {
            _subscriptions.Add(new(peer, connections, logger));
            _subscriptions[^1].Start(context.Store.Leadership.Self.ToString(), tls!);
        }
    }

    private double KeepAliveSeconds()
    {
        // After a restart, the load comes from the agents that have not connected yet.
        var prefix = ObjectKeys.Prefix(Node.Resource, null);
        var count = context.Time.GetElapsedTime(_startedAt) < StartupPeriod
            ? context.Store.Latest.Count(prefix, ObjectKeys.EndOf(prefix)) : connections.AgentCount;
        return Math.Max(
            1, Math.Min(Math.Ceiling(count / KeepAlivesPerSecond), connections.Settings.NodeGraceSeconds / 8));
    }

    private void Rebalance(List<AgentConnection> own)
    {
        var target = _subscriptions.Where(one => one.Uptime > TargetUptimeMin).MinBy(one => one.AgentCount);
        if (target is null) return;
        var idle = own.Where(one => !one.HasRequests).Shuffle();
        foreach (var agent in idle.Take(MoveCount(own.Count, target.AgentCount)))
        {
            agent.Post(new() { MoveTo = target.Peer.Url.AbsoluteUri });
        }
    }
}
