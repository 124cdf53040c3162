using System.Net;
using ControlPlane.Agent.Networking.Links;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Networking.Peers;

/// <summary>
/// Tracks the TCP connections whose endpoint has left its Service. A live node closes them itself, but after the loss
/// of a node, their clients would wait for hours. Not thread-safe.
/// </summary>
/// <param name="rules">Returns the same instance until the rules change.</param>
/// <param name="peerOf">Returns the pod CIDR of the other node that has an address.</param>
/// <param name="podAt">Returns the network of the local pod that has an address.</param>
internal sealed class OrphanedConnections(
    Func<IReadOnlyList<DnatRule>?> rules, Func<IPAddress, IPNetwork?> peerOf, Func<IPAddress, PodNetwork?> podAt,
    TimeProvider time, ILogger logger) : IOrphanedConnections
{
    // The pause after a list grows by one interval per this many entries, which bounds the CPU time of a busy node.
    private const int FlowsPerInterval = 10_000;

    private static readonly TimeSpan ListInterval = TimeSpan.FromSeconds(5);

    private IReadOnlyList<DnatRule>? _rules;
    private HashSet<Route> _routes = [];
    private HashSet<Route> _primaries = [];
    private bool _hasNewPrimary;
    private HashSet<IPNetwork> _peers = [];
    private TimeSpan _listDue;

    public IReadOnlySet<IPNetwork> FindPeers()
    {
        var isFirst = _rules is null;
        if (!Refresh()) return _peers = [];

        // Endpoints may have left while the agent was down.
        if (isFirst || (_peers.Count > 0 && time.GetUptime() >= _listDue))
        {
            _peers = [.. PeersOf(List().Select(flow => flow.Backend))];
        }

        return _peers;
    }

    public void Abort(IReadOnlyList<IPNetwork> peers)
    {
        if (!Refresh()) return;
        var flows = List().FindAll(flow => peers.Any(peer => peer.Contains(flow.Backend.Address)));
        Abort(flows, "a silent node");
        _peers.ExceptWith(peers);
    }

    public void AbortReplaced()
    {
        if (!Refresh() || !_hasNewPrimary) return;
        var services = _primaries.Select(route => (route.Address, route.Port)).ToHashSet();
        var flows = List().FindAll(flow => services.Contains((flow.Destination.Address, flow.Destination.Port)));
        Abort(flows, "a former primary");
        _hasNewPrimary = false;
    }

    private static HashSet<Route> RoutesOf(IEnumerable<DnatRule> wanted) =>
    [
        .. wanted.Where(rule => rule.Protocol == DnatRule.Tcp)
            .SelectMany(rule => rule.Targets, (rule, target) => new Route(rule.Address, rule.Port, target)),
    ];

    private void Abort(List<Flow> flows, string target)
    {
        foreach (var ofPod in flows.GroupBy(flow => podAt(flow.Source.Address)))
        {
            DestroySockets(ofPod.Key, [.. ofPod], target);

            // A client whose socket is out of reach gets a reset for its next packet, from another endpoint.
            using var conntrack = NetlinkSocket.ForNetfilter();
            foreach (var flow in ofPod) conntrack.DeleteFlow(flow);
        }
    }

    /// <param name="pod">Null for the host's network.</param>
    private void DestroySockets(PodNetwork? pod, List<Flow> flows, string target)
    {
        var client = pod is null ? "this host" : $"pod {pod.Address}";
        try
        {
            using var sockets = pod?.Inside(NetlinkSocket.ForSockets) ?? NetlinkSocket.ForSockets();
            var count = sockets.Abort(flows.Select(flow => (flow.Source, flow.Destination)).ToHashSet());
            if (count == 0) return;
            logger.LogWarning("aborted {Count} connections of {Client} to {Target}", count, client, target);
        }
        catch (IOException failure)
        {
            logger.LogWarning("cannot abort the connections of {Client} to {Target}: {Reason}; unless the pod has "
                + "ended, use a kernel with CONFIG_INET_DIAG_DESTROY", client, target, failure.Message);
        }
    }

    /// <summary>Adds the nodes that have lost an endpoint. Returns false before the first rules.</summary>
    private bool Refresh()
    {
        var before = _rules;
        _rules = rules();
        if (_rules is null) return false;
        if (ReferenceEquals(before, _rules)) return true;
        var primaries = RoutesOf(_rules.Where(rule => rule.LeadsToPrimary));
        _hasNewPrimary |= !primaries.SetEquals(_primaries);
        _primaries = primaries;
        var routes = RoutesOf(_rules);
        _peers.UnionWith(PeersOf(_routes.Where(route => !routes.Contains(route)).Select(route => route.Backend)));
        _routes = routes;
        return true;
    }

    private IEnumerable<IPNetwork> PeersOf(IEnumerable<IPEndPoint> backends) =>
        backends.Select(backend => backend.Address).Distinct().Select(peerOf).OfType<IPNetwork>();

    private List<Flow> List()
    {
        try
        {
            using var socket = NetlinkSocket.ForNetfilter();
            var flows = socket.ListOpenConnections(out var receivedCount);
            _listDue = time.GetUptime() + (ListInterval * (1 + (receivedCount / FlowsPerInterval)));
            return flows.FindAll(IsOrphaned);
        }
        catch (NetlinkException rejection) when (rejection.IsPermanent)
        {
            // The kernel lacks ctnetlink.
            return [];
        }
    }

    private bool IsOrphaned(Flow flow)
    {
        var route = new Route(flow.Destination.Address, flow.Destination.Port, flow.Backend);
        return !_routes.Contains(route) && !_routes.Contains(route with { Address = null });
    }

    /// <param name="Address">Null for any local address.</param>
    private readonly record struct Route(IPAddress? Address, int Port, IPEndPoint Backend);
}
