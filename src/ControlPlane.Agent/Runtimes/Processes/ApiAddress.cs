using System.Net;
using ControlPlane.Agent.Networking;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Pods.Environments;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>Chooses the address at which a pod reaches the API, such that it outlives any server (ADR 120).</summary>
internal static class ApiAddress
{
    private const int ServicePort = 443;

    private static readonly TimeSpan RuleTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>Returns the host information as a pod sees it.</summary>
    /// <param name="network">The pod's own network, or null if it uses the host's.</param>
    public static async Task<HostInfo> ResolveAsync(
        HostInfo node, HostNetworking? host, PodNetwork? network, TimeProvider time,
        CancellationToken cancellationToken)
    {
        if (network is null) return ThroughRelay(node);

        // Without a name server, the node has no DNAT rules at all.
        if (node.OpenApiRelay is null || !node.HasApiEndpoints || network.NameServer is null)
        {
            return host!.AsSeenFrom(network, node);
        }

        // A node's first pod starts the watch of Services, and a connection that precedes its rule would hang.
        var address = host!.Cluster.ApiAddress;
        var rule = new DnatRule(IPAddress.Parse(address), DnatRule.Tcp, ServicePort, []);
        for (var started = time.GetTimestamp(); !host.IsForwarded(rule);)
        {
            if (time.GetElapsedTime(started) > RuleTimeout) return host.AsSeenFrom(network, ThroughRelay(node));
            await Task.Delay(PollInterval, time, cancellationToken);
        }

        return node with { PodAddress = network.Address.ToString(), ApiHost = address, ApiPort = ServicePort };
    }

    private static HostInfo ThroughRelay(HostInfo node) => node.OpenApiRelay?.Invoke() is { } relay
        ? node with { ApiHost = relay.Address.ToString(), ApiPort = relay.Port } : node;
}
