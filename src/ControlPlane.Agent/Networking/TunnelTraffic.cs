using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;

namespace ControlPlane.Agent.Networking;

/// <summary>Reads unanswered connections from conntrack, and probes through the tunnel. Not thread-safe.</summary>
internal sealed class TunnelTraffic(NodeTunnel tunnel, NftablesRules rules, TimeProvider time) : IPeerTraffic
{
    // The discard port. A reset is as good a response as a connection, and unlike a ping it needs no privilege.
    private const int ProbePort = 9;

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

    public async Task<bool> ProbeAsync(IPNetwork peer, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Blocking = false;
        try
        {
            socket.Connect(peer.BaseAddress, ProbePort);
            return true;
        }
        catch (SocketException result)
        {
            // A local error proves nothing about the peer.
            if (result.SocketErrorCode is not (SocketError.WouldBlock or SocketError.InProgress)) return true;
        }

        // The kernel's state decides, so an agent that gets no CPU time does not blame its peers.
        const int checkCount = 8;
        for (var check = 0; check < checkCount; check++)
        {
            await Task.Delay(timeout / checkCount, time, cancellationToken);
            if (socket.Poll(0, SelectMode.SelectWrite) || socket.Poll(0, SelectMode.SelectError)) return true;
        }

        return false;
    }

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
