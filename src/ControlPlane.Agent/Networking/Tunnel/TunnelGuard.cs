using System.Net;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;

namespace ControlPlane.Agent.Networking.Tunnel;

/// <summary>The rules by which the tunnel accepts only nodes (ADR 205). Part of the agent's main table.</summary>
/// <param name="Destination">The node's address, or null if that is on no link, as behind NAT.</param>
/// <param name="Senders">The addresses from which other nodes send.</param>
/// <param name="Ranges">The pod CIDRs that are routed through the tunnel.</param>
/// <param name="Challenge">The payload by which a ping's reply identifies a node, or null.</param>
internal sealed record TunnelGuard(
    IPAddress? Destination, IReadOnlySet<IPAddress> Senders, IReadOnlySet<IPNetwork> Ranges, byte[]? Challenge)
{
    public const string Chain = "tunnel-guard", DroppedSet = "tunnel-dropped", ProvenSet = "tunnel-proven";

    public const int ChallengeBytes = 8;

    private const string SenderSet = "tunnel-nodes";

    // Offsets from the UDP header, which is followed by those of VXLAN, Ethernet, IP and ICMP.
    private const int NetworkIdAt = 12, EtherTypeAt = 28, InnerSourceAt = 42, PingPayloadAt = 58;
    private const int InnerLengthAt = 32, InnerProtocolAt = 39, InnerDestinationAt = 46, IcmpTypeAt = 50;

    private const int RecordedMax = 256;

    private static readonly TimeSpan RecordTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The name prefixes of pods' links: the built-in runtime's, and the ptp plug-in's.</summary>
    public static IReadOnlyList<string> PodLinks { get; } = ["cp", "veth"];

    /// <summary>Whether the link is WireGuard, which authenticates its senders itself.</summary>
    public bool IsEncrypted { get; init; }

    public bool IsSameAs(TunnelGuard? other) => other is not null && Equals(Destination, other.Destination)
        && IsEncrypted == other.IsEncrypted
        && Challenge == other.Challenge && Senders.SetEquals(other.Senders) && Ranges.SetEquals(other.Ranges);

    /// <param name="own">This node's pod CIDR.</param>
    public void AddTo(NftablesBatch batch, IPNetwork own, IReadOnlyList<IPNetwork> clusterPods)
    {
        if (IsEncrypted)
        {
            AddLeakGuard(batch, own, clusterPods);
            return;
        }

        AddSenderCheck(batch);
        AddChallengeException(batch, own);
        batch.AddRule(Chain, rule => rule.Drop());

        const string input = "tunnel-input", arriving = "tunnel-arriving";
        batch.AddChain(input, "filter", NetfilterHook.Input, 0);
        batch.AddRule(input, rule =>
        {
            RequireTunnelPacket(rule);
            rule.Jump(Chain);
        });

        // After DNAT. Masquerading would give these packets the node's address, and a raw socket can claim any.
        batch.AddChain(arriving, "filter", NetfilterHook.Prerouting, 0);
        DropIf(rule => rule.RequireSource(own));
        DropIf(rule => rule.RequireDnat());
        foreach (var prefix in PodLinks)
        {
            DropIf(rule =>
            {
                rule.RequireInputPrefix(prefix);
                rule.RequireNoReversePath();
            });
        }

        void DropIf(Action<NetlinkMessage> require) => batch.AddRule(arriving, rule =>
        {
            RequireTunnelPacket(rule);
            require(rule);
            rule.Drop();
        });
    }

    // While the link or a route is missing, the default route would take these packets in plain text.
    private static void AddLeakGuard(NftablesBatch batch, IPNetwork own, IReadOnlyList<IPNetwork> clusterPods)
    {
        batch.AddChain(Chain, "filter", NetfilterHook.Postrouting, 0);
        foreach (var pods in clusterPods)
        {
            batch.AddRule(Chain, rule =>
            {
                rule.RequireDestination(pods);
                rule.RequireDestination(own, isIn: false);
                rule.RequireOtherOutput(NodeTunnel.Link);
                rule.Drop();
            });
        }
    }

    // Another overlay can share the port.
    private static void RequireTunnelPacket(NetlinkMessage rule)
    {
        rule.RequirePorts(DnatRule.Udp, NodeTunnel.Port, NodeTunnel.Port);
        rule.RequirePayload(NetworkIdAt, [0, 0, NodeTunnel.NetworkId]);
    }

    private void AddSenderCheck(NftablesBatch batch)
    {
        const int type = NftablesExpressions.AddressType;
        batch.AddSet(SenderSet, type, sizeof(uint), [.. Senders.Select(sender => sender.GetAddressBytes())]);
        batch.AddDynamicSet(DroppedSet, type, sizeof(uint), RecordedMax, RecordTimeout);
        batch.AddDynamicSet(ProvenSet, type, sizeof(uint), RecordedMax, RecordTimeout);
        batch.AddChain(Chain);
        batch.AddRule(Chain, rule =>
        {
            RequireOwnAddress(rule);
            rule.RequireAddressIn(isSource: true, SenderSet);
            rule.Accept();
        });
        batch.AddRule(Chain, rule => rule.RecordSource(DroppedSet));
        if (Challenge is null) return;
        batch.AddRule(Chain, rule =>
        {
            rule.RequirePayload(PingPayloadAt, Challenge);
            rule.RecordSource(ProvenSet);
        });
    }

    // Two nodes that both need an alias would drop each other's challenges. So any sender may ping this node's tunnel
    // address from another node's. The reply goes to that node, and neither packet reaches a pod.
    private void AddChallengeException(NftablesBatch batch, IPNetwork own)
    {
        const string challenges = "tunnel-challenges";
        const byte ipv4WithoutOptions = 0x45, icmp = 1, echoRequest = 8, headerBytes = 28;
        batch.AddChain(challenges);
        foreach (var known in Ranges)
        {
            batch.AddRule(challenges, rule =>
            {
                rule.RequirePayload(InnerSourceAt, known.BaseAddress.GetAddressBytes());
                rule.Accept();
            });
        }

        batch.AddRule(Chain, rule =>
        {
            RequireOwnAddress(rule);
            rule.RequirePayload(EtherTypeAt, [8, 0, ipv4WithoutOptions]);
            rule.RequirePayload(InnerLengthAt, [0, headerBytes + ChallengeBytes]);
            rule.RequirePayload(InnerProtocolAt, [icmp]);
            rule.RequirePayload(InnerDestinationAt, own.BaseAddress.GetAddressBytes());
            rule.RequirePayload(IcmpTypeAt, [echoRequest]);
            rule.Jump(challenges);
        });
    }

    private void RequireOwnAddress(NetlinkMessage rule)
    {
        if (Destination is not null) rule.RequireDestination(new(Destination, 32));
    }
}
