using System.Net;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;

namespace ControlPlane.Agent.Networking.Firewall;

/// <summary>
/// The rules that keep packets for an address without a pod from following the default route. Part of the agent's main
/// table. An <c>unreachable</c> route would be simpler, but its ICMP errors are rate-limited, so most clients hang.
/// </summary>
/// <param name="Uplinks">The indexes of the links with a route that is wider than a pod range of the cluster.</param>
/// <param name="Routed">The parts of those ranges that an administrator has routed through an uplink.</param>
internal sealed record UplinkGuard(IReadOnlySet<int> Uplinks, IReadOnlySet<IPNetwork> Routed)
{
    private const string Dropping = "uplink-drop", Refusing = "uplink-refuse";

    /// <summary>Reads the host's routes.</summary>
    public static UplinkGuard Read(IReadOnlyList<IPNetwork> clusterPods)
    {
        using var socket = NetlinkSocket.ForRoutes();
        var routes = HostRoute.List(socket)
            .FindAll(route => route.IsUnicast && route.Link != RouteMessages.LoopbackLink);
        var inside = routes.FindAll(route => clusterPods.Any(pods => Covers(pods, route.Destination)));
        var wider = routes.Except(inside).Where(route => clusterPods.Any(pods => Covers(route.Destination, pods)));
        var uplinks = wider.Select(route => route.Link).ToHashSet();
        var routed = inside.Where(route => uplinks.Contains(route.Link)).Select(route => route.Destination);
        return new UplinkGuard(uplinks, routed.ToHashSet());
    }

    public bool IsSameAs(UplinkGuard other) => Uplinks.SetEquals(other.Uplinks) && Routed.SetEquals(other.Routed);

    /// <summary>Drops the packets. The host itself still reaches addresses that belong to no node.</summary>
    /// <param name="own">This node's pod CIDR.</param>
    /// <param name="peers">The other nodes' pod CIDRs, or null if there is no tunnel yet.</param>
    public void AddDrops(
        NftablesBatch batch, IPNetwork own, IReadOnlySet<IPNetwork>? peers, IReadOnlyList<IPNetwork> clusterPods)
    {
        AddChain(batch, Dropping, own, rule => rule.Drop());
        foreach (var peer in peers?.ToList() ?? []) AddRule(batch, Dropping, peer, rule => rule.Drop());
        batch.AddRule(Dropping, rule =>
        {
            rule.RequireSource(own);
            rule.Drop();
        });
        AddHook(batch, NetfilterHook.Postrouting, Dropping, clusterPods, _ => { });
    }

    /// <summary>
    /// Refuses new connections. Established ones, and those to other nodes' pods, are left to the drops: they then
    /// survive until a route that another tool has removed is restored.
    /// </summary>
    /// <param name="rejecting">The chain that rejects a packet.</param>
    public void AddRefusals(NftablesBatch batch, IPNetwork own, IReadOnlySet<IPNetwork>? peers,
        IReadOnlyList<IPNetwork> clusterPods, string rejecting)
    {
        AddChain(batch, Refusing, own, rule => rule.Jump(rejecting));

        // A node's first pod may start before the other nodes are known.
        if (peers is not null)
        {
            foreach (var peer in peers) AddRule(batch, Refusing, peer, rule => rule.Accept());
            batch.AddRule(Refusing, rule =>
            {
                rule.RequireSource(own);
                rule.Jump(rejecting);
            });
        }

        AddHook(batch, NetfilterHook.Forward, Refusing, clusterPods, rule => rule.RequireNewConnection());
        AddHook(batch, NetfilterHook.OwnPacket, Refusing, clusterPods, rule =>
        {
            rule.RequireNewConnection();

            // After DNAT, this hook still sees the link of the original destination.
            rule.RequireDnat(isTranslated: false);
        });
    }

    // A route for more than this node's pod CIDR is meant for the other nodes' pods.
    private void AddChain(NftablesBatch batch, string chain, IPNetwork own, Action<NetlinkMessage> verdict)
    {
        var byIsOwn = Routed.ToLookup(range => Covers(own, range));
        batch.AddChain(chain);
        foreach (var range in byIsOwn[true]) AddRule(batch, chain, range, rule => rule.Accept());
        AddRule(batch, chain, own, verdict);
        foreach (var range in byIsOwn[false]) AddRule(batch, chain, range, rule => rule.Accept());
    }

    private void AddHook(NftablesBatch batch, NetfilterHook hook, string target, IReadOnlyList<IPNetwork> clusterPods,
        Action<NetlinkMessage> require)
    {
        const int beforeFirewalls = -10;
        var chain = $"uplink-{hook.ToString().ToLowerInvariant()}";
        batch.AddChain(chain, "filter", hook, beforeFirewalls);
        foreach (var pods in clusterPods)
        {
            foreach (var link in Uplinks)
            {
                AddRule(batch, chain, pods, rule =>
                {
                    rule.RequireOutput(link);
                    require(rule);
                    rule.Jump(target);
                });
            }
        }
    }

    private static void AddRule(
        NftablesBatch batch, string chain, IPNetwork destination, Action<NetlinkMessage> complete) =>
        batch.AddRule(chain, rule =>
        {
            rule.RequireDestination(destination);
            complete(rule);
        });

    private static bool Covers(IPNetwork outer, IPNetwork inner) =>
        outer.PrefixLength <= inner.PrefixLength && outer.Contains(inner.BaseAddress);
}
