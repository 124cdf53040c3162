using System.Collections.Immutable;
using System.Net;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking;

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

/// <summary>
/// Stops Service traffic to a node that this one cannot reach, without waiting for the control plane (ADR 163). It
/// probes a node only after a connection to it has gone unanswered, so a healthy cluster sends almost no probes.
/// </summary>
internal sealed class PeerMonitor(IPeerTraffic traffic, TimeProvider time, ILogger logger)
{
    // Each of suspects and unreachable nodes. Bounds the cost of a partition.
    private const int ProbesPerRoundMax = 32;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromMilliseconds(400);

    // One-way UDP and connections that a policy drops never get a reply.
    private static readonly TimeSpan TrustPeriod = TimeSpan.FromSeconds(1);

    private readonly Dictionary<IPNetwork, long> _respondedAt = [];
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
        var suspects = traffic.FindUnanswered().Except(avoided).Except(_respondedAt.Keys)
            .Shuffle().Where(traffic.HasEndpointsOn).Take(ProbesPerRoundMax);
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
                logger.LogWarning("the node with pods {Range} does not respond; Services avoid it", peer);
            }
        }

        if (avoided.SetEquals(_unreachable)) return;
        _unreachable = [.. avoided];
        traffic.SetUnreachable(_unreachable);

        // One lost packet is not a fault.
        async Task<bool> RespondsAsync(IPNetwork peer) =>
            await traffic.ProbeAsync(peer, ProbeTimeout, cancellationToken)
            || !_unreachable.Contains(peer) && await traffic.ProbeAsync(peer, ProbeTimeout, cancellationToken);
    }
}
