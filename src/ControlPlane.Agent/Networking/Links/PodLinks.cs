using System.Net;
using ControlPlane.Agent.Networking.Netlink;

namespace ControlPlane.Agent.Networking.Links;

/// <summary>The networks of the built-in runtime's running pods, so that they can be restored. Thread-safe.</summary>
internal sealed class PodLinks
{
    private readonly Lock _lock = new();
    private readonly Dictionary<string, PodNetwork> _byDirectory = [];

    /// <summary>Ignores a network that a CNI plug-in has set up.</summary>
    public void Add(PodNetwork network)
    {
        if (Path.GetDirectoryName(network.File) is not { } directory || PodNetworks.Find(directory) is null) return;
        lock (_lock) _byDirectory[directory] = network;
    }

    /// <summary>Call it before the network is removed.</summary>
    public void Remove(string directory)
    {
        lock (_lock) _byDirectory.Remove(directory);
    }

    /// <summary>Reconnects the pods to which the host has no route, and returns whether there were any.</summary>
    /// <exception cref="IOException">One could not be reconnected.</exception>
    public bool Repair(IPNetwork range, Func<int> mtu, bool allowsLoopback)
    {
        lock (_lock)
        {
            if (_byDirectory.Count == 0) return false;
            using var socket = NetlinkSocket.ForRoutes();
            var routed = socket.ListRoutes().SelectMany(link => link).ToHashSet();

            // Shuffled, so that a pod that always fails does not block the others.
            var broken = _byDirectory.Where(pod => !routed.Contains(new(pod.Value.Address, 32))).Shuffle().ToList();
            foreach (var (directory, network) in broken)
            {
                PodNetworks.Repair(network, range, mtu());
                PodNetworks.DisableIpv6(network.Address);
                if (allowsLoopback) PodNetworks.AllowLoopback(PodNetworks.LinkOf(directory));
            }

            return broken.Count > 0;
        }
    }
}
