using System.Collections.Immutable;
using System.Net;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking.Peers;

/// <summary>This node's Service traffic to other nodes, which are identified by their pod CIDRs.</summary>
internal interface IPeerTraffic
{
    /// <summary>Returns the nodes to which a connection through a Service has had no reply.</summary>
    IEnumerable<IPNetwork> FindUnanswered();

    /// <summary>Returns false if the node's kernel does not respond in time.</summary>
    Task<bool> ProbeAsync(IPNetwork peer, TimeSpan timeout, CancellationToken cancellationToken);

    bool HasEndpointsOn(IPNetwork peer);

    void SetUnreachable(ImmutableArray<IPNetwork> peers);
}

/// <summary>This node's connections to endpoints that have left their Services.</summary>
internal interface IOrphanedConnections
{
    /// <summary>Returns the nodes to which there may be some.</summary>
    IReadOnlySet<IPNetwork> FindPeers();

    void Abort(IReadOnlyList<IPNetwork> peers);

    /// <summary>Aborts those to a database's former primary once it has a successor, even on a live node.</summary>
    void AbortReplaced();
}

/// <summary>
/// Stops Service traffic to a node that this one cannot reach, without waiting for the control plane (ADR 163). It
/// probes a node only while a connection to it is unanswered or orphaned, so a healthy cluster sends almost no probes.
/// </summary>
internal sealed class PeerMonitor(IPeerTraffic traffic, IOrphanedConnections orphans, TimeProvider time, ILogger logger)
{
    // Each of suspects and unreachable nodes. Bounds the cost of a partition.
    private const int ProbesPerRoundMax = 32;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromMilliseconds(400);

    // One-way UDP and connections that a policy drops never get a reply.
    private static readonly TimeSpan TrustPeriod = TimeSpan.FromSeconds(1);

    // An abort cannot be undone, and a terminating pod may still finish its requests after a short interruption.
    private static readonly TimeSpan SilenceBeforeAbort = TimeSpan.FromSeconds(5);

    private readonly Dictionary<IPNetwork, long> _respondedAt = [];
    private readonly Dictionary<IPNetwork, long> _silentSince = [];
    private ImmutableArray<IPNetwork> _unreachable = [];

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        // An earlier run may have failed while it avoided a node.
        traffic.SetUnreachable([]);
        while (true)
        {
            await Task.Delay(Interval, time, cancellationToken);
            await CheckAsync(cancellationToken);
        }
    }

    /// <summary>Runs one round.</summary>
    public async Task CheckAsync(CancellationToken cancellationToken)
    {
        foreach (var (peer, respondedAt) in _respondedAt)
        {
            if (time.GetElapsedTime(respondedAt) >= TrustPeriod) _respondedAt.Remove(peer);
        }

        var avoided = _unreachable.Where(traffic.HasEndpointsOn).ToHashSet();
        var withOrphans = orphans.FindPeers();
        orphans.AbortReplaced();
        avoided.UnionWith(_unreachable.Where(withOrphans.Contains));
        var suspects = traffic.FindUnanswered().Concat(withOrphans).Except(avoided).Except(_respondedAt.Keys).Shuffle()
            .Where(peer => withOrphans.Contains(peer) || traffic.HasEndpointsOn(peer)).Take(ProbesPerRoundMax);
        List<IPNetwork> probed = [.. suspects, .. avoided.Shuffle().Take(ProbesPerRoundMax)];
        var results = await Task.WhenAll(probed.Select(RespondsAsync));
        foreach (var (peer, hasResponded) in probed.Zip(results))
        {
            if (hasResponded)
            {
                _respondedAt[peer] = time.GetTimestamp();
                if (avoided.Remove(peer)) logger.LogInformation("the node with pods {Range} responds again", peer);
            }
            else if (avoided.Add(peer))
            {
                _silentSince[peer] = time.GetTimestamp();
                logger.LogWarning("the node with pods {Range} does not respond; Services avoid it", peer);
            }
        }

        foreach (var peer in _unreachable.Except(avoided)) _silentSince.Remove(peer);
        var dead = probed.FindAll(peer => avoided.Contains(peer) && withOrphans.Contains(peer)
            && time.GetElapsedTime(_silentSince[peer]) >= SilenceBeforeAbort);
        if (dead.Count > 0) orphans.Abort(dead);
        if (avoided.SetEquals(_unreachable)) return;
        _unreachable = [.. avoided];
        traffic.SetUnreachable(_unreachable);

        // One lost packet is not a fault.
        async Task<bool> RespondsAsync(IPNetwork peer) =>
            await traffic.ProbeAsync(peer, ProbeTimeout, cancellationToken)
            || !_unreachable.Contains(peer) && await traffic.ProbeAsync(peer, ProbeTimeout, cancellationToken);
    }
}
