using System.Net;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Networking.Firewall;
using ControlPlane.Agent.Networking.Floating;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.Policies;
using ControlPlane.Agent.Networking.State;
using ControlPlane.Agent.Networking.Tunnel;

namespace ControlPlane.Agent.Networking;

/// <summary>Removes the rules, routes and tunnel of an agent that is not running.</summary>
internal static class NetworkCleanup
{
    /// <param name="data">The absolute path of the agent's data directory.</param>
    /// <exception cref="NetlinkException">Something could not be removed.</exception>
    public static void Run(string data)
    {
        new Keepalived(data).Stop();
        var cache = new NetworkCache(data);
        if (File.Exists(NftablesRules.ProxyMarkerOf(data))) RemoveLocalRoutes(data, cache);

        // The agents of one host share the tunnel and the firewall rules.
        if (!RemoveTables(data)) return;
        new HostFirewall { ClusterPodCidrs = [.. cache.Ranges.Pods.Select(range => IPNetwork.Parse($"{range}"))] }
            .RemoveRules();
        if (cache.Nodes is null || NetworkSyscalls.FindLink(NodeTunnel.Link) == 0) return;
        using var socket = NetlinkSocket.ForRoutes();
        socket.RemoveLink(NodeTunnel.Link);
        socket.Send();
    }

    /// <returns>False if another agent has tables on this host.</returns>
    private static bool RemoveTables(string data)
    {
        try
        {
            using var socket = NetlinkSocket.ForNetfilter();

            // The names depend on whether the agent's --data ended in a slash.
            foreach (var path in (string[])[data.TrimEnd('/'), data.TrimEnd('/') + "/"])
            {
                NftablesBatch.Replacing(socket, NftablesRules.TableOf(path)).Commit();
                NftablesBatch.Replacing(socket, PolicyTable.NameOf(path)).Commit();
            }

            return !NftablesQueries.Tables(socket).Any(NftablesRules.IsTableOfAgent);
        }
        catch (NetlinkException rejection) when (rejection.IsPermanent)
        {
            // Without nf_tables or the privilege to use it, the agent could not create any.
            return true;
        }
    }

    private static void RemoveLocalRoutes(string data, NetworkCache cache)
    {
        var addresses = (cache.Services ?? []).Select(service => service.Spec.ClusterIP)
            .Append(cache.Ranges.ApiAddress).Append($"{HostNetworking.SavedPodCidr(data)?.BaseAddress}");
        using var socket = NetlinkSocket.ForRoutes();
        foreach (var route in addresses.Select(ApiAddresses.ClusterIP).OfType<IPAddress>()
            .Select(address => new IPNetwork(address, 32)))
        {
            // Add it first, so that deleting it cannot fail.
            socket.SetLocalRoute(route, isLocal: true);
            socket.SetLocalRoute(route, isLocal: false);
        }

        socket.Send();
    }
}
