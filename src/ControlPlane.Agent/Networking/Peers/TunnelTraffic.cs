using System.Collections.Immutable;
using System.Net;
using ControlPlane.Agent.Networking.Firewall;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.Tunnel;

namespace ControlPlane.Agent.Networking.Peers;

/// <summary>Reads unanswered connections from conntrack, and probes through the tunnel. Not thread-safe.</summary>
internal sealed class TunnelTraffic(NodeTunnel tunnel, NftablesRules rules, TimeProvider time) : IPeerTraffic
{
    // A larger list is skipped for a round per this many entries, which bounds the CPU time of a busy node.
    private const int FlowsPerRound = 2_000;

    private string? _counters;
    private int _roundsToSkip;
    private bool _isUnsupported;

    public IEnumerable<IPNetwork> FindUnanswered()
    {
        if (_roundsToSkip > 0)
        {
            _roundsToSkip--;
            return [];
        }

        if (_isUnsupported || !HasTunnelBeenUsed()) return [];
        try
        {
            using var socket = NetlinkSocket.ForNetfilter();
            var flows = socket.ListUnansweredFlows(isTranslated: true, out var receivedCount);
            _roundsToSkip = receivedCount / FlowsPerRound;
            return flows.Select(flow => flow.Backend.Address).Distinct().Select(tunnel.PeerOf).OfType<IPNetwork>();
        }
        catch (NetlinkException rejection) when (rejection.IsPermanent)
        {
            // The kernel lacks ctnetlink, so only the control plane removes endpoints.
            _isUnsupported = true;
            return [];
        }
    }

    public Task<bool> ProbeAsync(IPNetwork peer, TimeSpan timeout, CancellationToken cancellationToken) =>
        KernelProbe.RespondsAsync(peer.BaseAddress, timeout, time, cancellationToken);

    public bool HasEndpointsOn(IPNetwork peer) => rules.HasTargetIn(peer);

    public void SetUnreachable(ImmutableArray<IPNetwork> peers) => rules.SetUnreachable(peers);

    // Listing conntrack walks its whole hash table, which an idle node should not do.
    private bool HasTunnelBeenUsed()
    {
        var before = _counters;
        _counters = File.ReadLines("/proc/net/dev")
            .FirstOrDefault(line => line.TrimStart().StartsWith($"{NodeTunnel.Link}:", StringComparison.Ordinal));
        return _counters != before;
    }
}
