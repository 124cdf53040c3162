using System.Net;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Cli.Installation;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Cli.Setup.Firewalls;

/// <summary>Names the rules of a host's firewall that would block the cluster's traffic. Pure.</summary>
/// <param name="Link">The link that has <paramref name="Address"/>.</param>
/// <param name="Peer">Another host of the cluster, or null if none is known.</param>
/// <param name="IsAlone">Whether this is the first host, which works without the ports for other hosts.</param>
internal sealed record FirewallCheck(IPAddress Address, string Link, IPAddress? Peer, bool IsServer, bool IsAlone)
{
    private const string PodLink = "cp000000000000", Tunnel = "controlplane0";

    /// <summary>The network of <see cref="Address"/>.</summary>
    public IPNetwork Subnet { get; init; } = new(Address, 32);

    private bool IsPrivate => Address.GetAddressBytes() is [10, ..] or [172, >= 16 and < 32, ..] or [192, 168, ..];

    /// <summary>Returns the quoted commands that make a lasting change to firewalld.</summary>
    public static string Firewalld(string change) => $"`firewall-cmd --permanent {change} && firewall-cmd --reload`";

    public IEnumerable<Finding> OfPorts(IReadOnlyList<FirewallTable> tables)
    {
        List<(string Protocol, int Port, string Purpose, bool IsPublic)> ports = [("udp", 4789, "pod traffic", false)];
        if (IsServer)
        {
            ports.Add(("tcp", SetupState.ApiPort, "the API", false));
            ports.Add(("tcp", SetupState.PeerPort, "replication", false));
            ports.Add(("tcp", 80, "the ingress", true));
            ports.Add(("tcp", 443, "the ingress", true));
        }

        foreach (var (protocol, port, purpose, isPublic) in ports)
        {
            var packet = new Packet("input", protocol, port, isPublic ? null : Peer, Address, Link);
            if (BlockerOf(tables, packet) is not { } blocker) continue;
            var remedy = isPublic ? $"allow it, with ufw by `ufw allow {port}/{protocol}`"
                : $"allow it for all hosts, with ufw by `ufw allow from {Hosts()} to any port {port} proto {protocol}`";
            if (blocker.Table.IsFirewalld) remedy = $"allow it by {Firewalld($"--add-port {port}/{protocol}")}";
            yield return new(DoctorCheck.Ports, IsError: !isPublic && !IsAlone,
                $"{protocol.ToUpperInvariant()} port {port}, for {purpose}, is blocked by {blocker}", remedy);
        }
    }

    public IEnumerable<Finding> OfPods(IReadOnlyList<FirewallTable> tables, Ipv4Range pods)
    {
        var local = ApiAddresses.Address(Ipv4Range.AddressOf(pods.First + 2))!;
        var remote = ApiAddresses.Address(Ipv4Range.AddressOf(pods.First + 3))!;
        var outbound = new Packet("forward", "tcp", 8080, local, remote, PodLink, Tunnel) { IsFromOrToPod = true };
        var inbound = outbound with { Source = remote, Destination = local, In = Tunnel, Out = PodLink };
        if (BlockerOf(tables, outbound, inbound) is { } forwarding)
        {
            yield return new(DoctorCheck.Network, true, $"traffic between pods is blocked by {forwarding}",
                forwarding.Table.IsFirewalld ? $"accept it by {FirewalldForwarding(pods)}"
                    : $"accept forwarded traffic from and to {pods} before it, with ufw "
                    + $"by `ufw route allow from {pods}` and `ufw route allow to {pods}`");
        }

        var query = new Packet("input", "udp", 53, local, Address, PodLink)
        {
            IsFromOrToPod = true,
            IsTranslated = true,
        };
        if (BlockerOf(tables, query) is { } input)
        {
            yield return new(DoctorCheck.Network, true, $"pods' DNS queries to this host are blocked by {input}",
                $"accept what a Service leads to this host before it, with iptables by `{InputCommand(input, pods)}`, "
                    + $"or with nftables by the rule `ip saddr {pods} ct status dnat accept`");
        }
    }

    // Only translated connections and replies, so that the host's own ports stay closed to pods.
    private static string InputCommand(FirewallBlocker blocker, Ipv4Range pods)
    {
        var binary = blocker.Table.IsLegacy ? "iptables-legacy" : "iptables";
        return $"{binary} -I INPUT -s {pods} -m conntrack --ctstate RELATED,ESTABLISHED,DNAT -j ACCEPT";
    }

    // The zone ANY excludes the host itself. The zone `trusted` would open all its ports to pods.
    private static string FirewalldForwarding(Ipv4Range pods)
    {
        string[] changes =
        [
            "--new-policy pods",
            "--policy pods --add-ingress-zone ANY",
            "--policy pods --add-egress-zone ANY",
            $"--policy pods --add-rich-rule 'rule family=ipv4 source address={pods} accept' "
                + $"--add-rich-rule 'rule family=ipv4 destination address={pods} accept'",
        ];
        return Firewalld(string.Join("; firewall-cmd --permanent ", changes));
    }

    private static FirewallBlocker? BlockerOf(IReadOnlyList<FirewallTable> tables, params Packet[] packets) =>
        packets.SelectMany(packet => tables.Select(table => table.FindBlocker(packet)))
            .OfType<FirewallBlocker>().FirstOrDefault();

    // The tunnel has no authentication, so never suggest a public network, which has other tenants' hosts.
    private string Hosts()
    {
        var isPrivate = Subnet.PrefixLength < 32 && IsPrivate;
        if (isPrivate && (Peer is null || Subnet.Contains(Peer))) return $"{Subnet}";
        return Peer?.ToString() ?? "ADDRESS";
    }
}
