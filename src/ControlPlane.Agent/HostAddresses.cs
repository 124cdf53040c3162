using System.Net;
using System.Net.NetworkInformation;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Floating;
using ControlPlane.Agent.Networking.Tunnel;
using ControlPlane.Agent.Nodes;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent;

/// <summary>This host's addresses, as an agent sees them.</summary>
public static class HostAddresses
{
    /// <summary>The address of a node without <c>--node-ip</c>. It is loopback if the host has no other.</summary>
    public static string Default => HostInspector.Address();

    /// <summary>Returns the IPv4 addresses by which other hosts might reach this one.</summary>
    public static List<(string Link, string Address)> All()
    {
        // Pods, containers and virtual machines of this host.
        string[] inward = [NodeTunnel.Link, .. TunnelGuard.PodLinks, "lo", "docker", "br-", "virbr", "podman", "lxdbr"];
        return
        [
            .. from link in HostLinks.All()
               where link.OperationalStatus != OperationalStatus.Down
                   && !inward.Any(prefix => link.Name.StartsWith(prefix, StringComparison.Ordinal))
               from own in link.GetIPProperties().UnicastAddresses
               where own.Address.GetAddressBytes() is { Length: 4 } and not [169, 254, ..]
               select (link.Name, $"{own.Address}"),
        ];
    }

    /// <inheritdoc cref="WireGuardLink.FindObstacle"/>
    public static string? FindEncryptionObstacle() => WireGuardLink.FindObstacle();

    /// <summary>Returns why an address cannot become the floating one, with the remedy, or null.</summary>
    public static async Task<string?> FindFloatingObstacleAsync(string address, CancellationToken cancellationToken)
    {
        try
        {
            var link = FloatingLink.Find(address);
            Keepalived.RequireSupport();
            var isUsed = await TunnelProbe.PingAsync(link.Address, [], cancellationToken);
            return isUsed ? "a host already responds to it; choose an unused address" : null;
        }
        catch (IOException failure)
        {
            return failure.Message;
        }
    }

    /// <inheritdoc cref="HostLinks.Of"/>
    public static (string Name, IPNetwork Subnet)? LinkOf(IPAddress address) => HostLinks.Of(address);

    /// <summary>Returns whether a node with a pod CIDR responds through this host's tunnel.</summary>
    public static async Task<bool> ReachesAsync(Node node, CancellationToken cancellationToken)
    {
        // Without the route, the ping would leave through the default gateway.
        return ApiAddresses.Range(node.Spec.PodCIDR) is { } peer && NodeTunnel.RoutedRanges().Contains(peer)
            && await TunnelProbe.PingAsync(peer.BaseAddress, TunnelProbe.FullPayload(), cancellationToken);
    }
}
