using System.Net;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Client;

namespace ControlPlane.Agent;

/// <summary>This host's addresses, as an agent sees them.</summary>
public static class HostAddresses
{
    /// <summary>The address of a node without <c>--node-ip</c>. It is loopback if the host has no other.</summary>
    public static string Default => HostInspector.Address();

    /// <summary>Returns the link that has an address, or null if it is not one of this host's.</summary>
    public static (string Name, IPNetwork Subnet)? LinkOf(IPAddress address)
    {
        foreach (var link in HostLinks.All())
        {
            var own = link.GetIPProperties().UnicastAddresses.FirstOrDefault(one => one.Address.Equals(address));
            if (own is not null) return (link.Name, new IPNetwork(address, own.PrefixLength));
        }

        return null;
    }

    /// <summary>Returns whether a node with a pod CIDR responds through this host's tunnel.</summary>
    public static async Task<bool> ReachesAsync(Node node, CancellationToken cancellationToken)
    {
        // Without the route, the ping would leave through the default gateway.
        return ApiAddresses.Range(node.Spec.PodCIDR) is { } peer && NodeTunnel.RoutedRanges().Contains(peer)
            && await TunnelProbe.PingAsync(peer.BaseAddress, TunnelProbe.FullPayload(), cancellationToken);
    }
}
