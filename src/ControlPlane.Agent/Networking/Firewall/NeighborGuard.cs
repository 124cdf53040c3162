using System.Net;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Agent.Networking.Tunnel;

namespace ControlPlane.Agent.Networking.Firewall;

/// <summary>
/// The rules that keep a host on one of the node's links from using the node as a router to pods, cluster IPs and the
/// cluster's DNS. Published ports have other addresses, and are not affected. Part of the agent's main table.
/// </summary>
internal static class NeighborGuard
{
    private const string Arriving = "neighbor-arriving", Senders = "neighbor-guard", InternalSet = "internal-addresses";

    /// <param name="own">This node's pod CIDR, whose first address serves DNS.</param>
    public static void AddTo(NftablesBatch batch, IPNetwork own, IReadOnlyList<IPNetwork> clusterPods,
        IEnumerable<DnatRule> forwards, UplinkGuard uplinks)
    {
        AddSenderCheck(batch, clusterPods, uplinks);

        // Addresses instead of ranges, because agents do not watch ServiceCIDRs.
        var addresses = forwards.Where(forward => forward.IsClusterIp).Select(forward => forward.Address!)
            .Append(own.BaseAddress).Distinct().Select(address => address.GetAddressBytes());
        batch.AddSet(InternalSet, NftablesExpressions.AddressType, sizeof(uint), [.. addresses]);

        // After conntrack and before DNAT. Older kernels check the reverse path only in this hook.
        const int manglePriority = -150;
        batch.AddChain(Arriving, "filter", NetfilterHook.Prerouting, manglePriority);
        batch.AddRule(Arriving, rule =>
        {
            rule.RequireEstablished();
            rule.Accept();
        });
        batch.AddRule(Arriving, rule =>
        {
            rule.RequireAddressIn(isSource: false, InternalSet);
            rule.Jump(Senders);
        });

        // A host whose own address is in the pod range must stay reachable.
        batch.AddRule(Arriving, rule =>
        {
            rule.RequireLocalAddress(isSource: false);
            rule.Accept();
        });
        foreach (var pods in clusterPods)
        {
            batch.AddRule(Arriving, rule =>
            {
                rule.RequireDestination(pods);
                rule.Jump(Senders);
            });
        }
    }

    // A neighbor can claim any source address, so the link decides.
    private static void AddSenderCheck(NftablesBatch batch, IReadOnlyList<IPNetwork> clusterPods, UplinkGuard uplinks)
    {
        batch.AddChain(Senders);
        AcceptIf(rule => rule.RequireInput(RouteMessages.LoopbackLink));
        AcceptIf(rule => rule.RequireInputPrefix(NodeTunnel.Link));
        foreach (var prefix in TunnelGuard.PodLinks) AcceptIf(rule => rule.RequireInputPrefix(prefix));

        // Pods may also be behind a link of another name, such as a CNI plug-in's bridge, if their route leads there.
        DropIf(rule => rule.RequireNoReversePath());
        foreach (var routed in uplinks.Routed) AcceptIf(rule => rule.RequireSource(routed));
        foreach (var link in uplinks.Uplinks) DropIf(rule => rule.RequireInput(link));
        foreach (var pods in clusterPods) AcceptIf(rule => rule.RequireSource(pods));
        batch.AddRule(Senders, rule => rule.Drop());

        void AcceptIf(Action<NetlinkMessage> require) => batch.AddRule(Senders, rule =>
        {
            require(rule);
            rule.Accept();
        });

        void DropIf(Action<NetlinkMessage> require) => batch.AddRule(Senders, rule =>
        {
            require(rule);
            rule.Drop();
        });
    }
}
