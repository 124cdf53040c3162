using System.Net;
using System.Net.NetworkInformation;
using ControlPlane.Agent.Networking.Netlink;

namespace ControlPlane.Agent.Networking.Tunnel;

/// <summary>Pings other nodes through the tunnel, with full-size packets so that a wrong MTU fails too.</summary>
internal static class TunnelProbe
{
    // A random sample, so that probing all nodes costs linear time.
    private const int PeerCountMax = 16;

    private const int HeaderBytes = 28;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(1);

    /// <summary>Probes some nodes, which the result identifies by the first address of their pod CIDR.</summary>
    public static async Task<TunnelReport> RunAsync(NodeTunnel tunnel, CancellationToken cancellationToken)
    {
        var peers = tunnel.Peers.Shuffle().Take(PeerCountMax).ToList();
        var inner = FullPayload();
        var outer = new byte[tunnel.UnderlayMtu() - HeaderBytes];
        var reaching = Task.WhenAll(peers.Select(peer => RespondsAsync(peer.Key.BaseAddress, inner)));
        var fragments = await Task.WhenAll(peers.Select(peer => FragmentsAsync(peer.Value)));
        var names = peers.ConvertAll(peer => $"{peer.Key.BaseAddress}");
        return new(names.Zip(await reaching).ToDictionary(), [.. names.Where((_, index) => fragments[index])], []);

        // One lost packet is not a fault.
        async Task<bool> RespondsAsync(IPAddress peer, byte[] payload) =>
            await PingAsync(peer, payload, cancellationToken) || await PingAsync(peer, payload, cancellationToken);

        // The tunnel's outer packets may be fragmented, so test the path outside it. A firewall may drop all pings.
        async Task<bool> FragmentsAsync(IPAddress node) =>
            await Task.WhenAll(RespondsAsync(node, []), RespondsAsync(node, outer)) is [true, false];
    }

    /// <summary>Returns the payload of a ping that fills a packet of the tunnel.</summary>
    public static byte[] FullPayload()
    {
        using var socket = NetlinkSocket.ForRoutes();
        return new byte[Math.Max(0, socket.MtuOf(NodeTunnel.Link) - HeaderBytes)];
    }

    /// <summary>Sends one ping that must not be fragmented.</summary>
    public static async Task<bool> PingAsync(IPAddress peer, byte[] payload, CancellationToken cancellationToken)
    {
        using var ping = new Ping();
        try
        {
            var options = new PingOptions { DontFragment = true };
            var reply = await ping.SendPingAsync(peer, Timeout, payload, options, cancellationToken);
            return reply.Status == IPStatus.Success;
        }
        catch (PingException)
        {
            return false;
        }
    }
}

internal sealed record TunnelReport(
    Dictionary<string, bool> Peers, List<string> FragmentingPeers, List<string> DroppedSenders);
