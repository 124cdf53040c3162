using System.Net;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Cli.Setup.Firewalls;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Tests.Cli.Setup;

public sealed class FirewallCheckTests
{
    // Shortened from the chains that ufw and Docker create.
    private const string Ufw = """
        *filter
        :INPUT DROP [0:0]
        :FORWARD DROP [0:0]
        :ufw-before-input - [0:0]
        :ufw-not-local - [0:0]
        :ufw-user-input - [0:0]
        -A INPUT -j ufw-before-input
        -A INPUT -m limit --limit 3/min --limit-burst 10 -j LOG --log-prefix "[UFW BLOCK] "
        -A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
        -A FORWARD -i docker0 ! -o docker0 -j ACCEPT
        -A ufw-before-input -i lo -j ACCEPT
        -A ufw-before-input -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
        -A ufw-before-input -m conntrack --ctstate INVALID -j DROP
        -A ufw-before-input -p icmp -m icmp --icmp-type 8 -j ACCEPT
        -A ufw-before-input -p udp -m udp --sport 67 --dport 68 -j ACCEPT
        -A ufw-before-input -j ufw-not-local
        -A ufw-before-input -j ufw-user-input
        -A ufw-not-local -m addrtype --dst-type LOCAL -j RETURN
        -A ufw-not-local -j DROP
        -A ufw-user-input -p tcp -m multiport --dports 22,80,440:450 -m comment --comment "a -j DROP" -j ACCEPT

        """;

    private const string Open = """
        -A ufw-user-input -s 10.0.0.0/24 -p tcp -m multiport --dports 6443,7000 -j ACCEPT
        -A ufw-user-input -s 10.0.0.1/32 -p udp -m udp --dport 4789 -j ACCEPT

        """;

    private const string Zones = """
        table inet firewalld {
            set blocked {
                type ipv4_addr
            }
            chain filter_INPUT {
                type filter hook input priority filter + 10; policy accept;
                ct state { established, related } accept
                ct status dnat accept
                ct state vmap { established : accept, invalid : drop }
                ip saddr @blocked counter packets 0 bytes 0 drop
                iifname "lo" accept
                iifname "eth0" jump filter_IN_public
                reject with icmpx admin-prohibited
            }
            chain filter_FORWARD {
                type filter hook forward priority filter + 10; policy drop;
            }
            chain filter_IN_public {
                meta l4proto { icmp, ipv6-icmp } accept
                ip6 daddr fe80::/64 udp dport 1-65535 accept
                tcp dport { 22, 80, 443, 6000-6500 } ct state new accept comment "do not drop"
                ip saddr != 10.0.0.0/24 udp dport 4789 accept
            }
        }
        table ip6 filter {
            chain input {
                type filter hook input priority filter; policy drop;
            }
        }
        """;

    private static readonly FirewallCheck Server =
        new(IPAddress.Parse("10.0.0.2"), "eth0", IPAddress.Parse("10.0.0.1"), IsServer: true, IsAlone: false);

    [Fact]
    public void Closed_ports_are_errors_unless_the_host_is_alone_or_does_not_use_them()
    {
        FirewallTable[] tables = [IptablesParser.Parse(Ufw, isLegacy: false)];
        Assert.Equal(
        [
            "UDP port 4789, for pod traffic, is blocked by the policy of chain INPUT (iptables)",
            "TCP port 6443, for the API, is blocked by the policy of chain INPUT (iptables)",
            "TCP port 7000, for replication, is blocked by the policy of chain INPUT (iptables)",
        ], Run(Server, tables).Where(finding => finding.IsError).Select(finding => finding.Problem));
        var alone = Server with { Peer = null, IsAlone = true };
        Assert.Equal([false, false, false], Run(alone, tables).Select(finding => finding.IsError));
        var ofNode = Assert.Single(Run(Server with { IsServer = false }, tables));
        Assert.Contains("`ufw allow from 10.0.0.1 to any port 4789 proto udp`", ofNode.Remedy);
    }

    [Theory]
    [InlineData("", null)]
    [InlineData("-A FORWARD -j REJECT --reject-with icmp-port-unreachable", "the rule `-A FORWARD -j REJECT")]
    [InlineData("-A FORWARD -d 10.0.0.0/8 -j DROP", "between pods")]
    [InlineData("-A FORWARD ! -s 10.0.0.0/8 -j DROP", null)]
    [InlineData("-A FORWARD -m set --match-set bad src -j DROP", null)]
    [InlineData("-A FORWARD -m mark --mark 0x1 -j ACCEPT\n-A FORWARD -j DROP", null)]
    [InlineData("-A FORWARD -i cp+ -j ACCEPT\n-A FORWARD -j DROP", "between pods")]
    [InlineData("-A INPUT -j DROP", "DNS")]
    public void Only_a_rule_that_certainly_drops_pod_traffic_is_named(string rules, string? expected)
    {
        var findings = Run(Server, [IptablesParser.Parse(Ufw + Open + rules, isLegacy: false)]);
        if (expected is null) Assert.Empty(findings);
        else Assert.Contains(expected, Assert.Single(findings).Problem);
    }

    [Fact]
    public void A_legacy_policy_blocks_pods_because_the_agent_cannot_open_it() => Assert.Equal(
        [DoctorCheck.Network, DoctorCheck.Network],
        Run(Server, [IptablesParser.Parse(Ufw + Open, isLegacy: true)]).Select(finding => finding.Check));

    [Fact]
    public void A_legacy_firewall_passes_with_the_rules_that_the_agent_asks_for()
    {
        const string rules = """
            -A INPUT -s 10.244.0.0/16 -m conntrack --ctstate RELATED,ESTABLISHED,DNAT -j ACCEPT
            -A FORWARD -s 10.244.0.0/16 -j ACCEPT
            -A FORWARD -d 10.244.0.0/16 -j ACCEPT
            """;
        Assert.Empty(Run(Server, [IptablesParser.Parse(Ufw + Open + rules, isLegacy: true)]));
    }

    [Fact]
    public void Tables_of_nftables_are_followed_through_their_jumps()
    {
        const string rule = "the rule `reject with icmpx admin-prohibited` (nft table inet firewalld)";
        Assert.Equal(
        [
            $"UDP port 4789, for pod traffic, is blocked by {rule}",
            $"TCP port 7000, for replication, is blocked by {rule}",
            "traffic between pods is blocked by the policy of chain filter_FORWARD (nft table inet firewalld)",
        ], Run(Server, NftablesParser.Parse(Zones)).Select(finding => finding.Problem));
    }

    [Theory]
    [InlineData("10.0.0.2", 24, "10.0.0.0/24")]
    [InlineData("10.0.0.2", 32, "ADDRESS")]
    [InlineData("203.0.113.2", 24, "ADDRESS")]
    public void A_port_is_opened_for_the_subnet_only_if_that_is_private(string address, int bits, string source)
    {
        var own = IPAddress.Parse(address);
        var first = new FirewallCheck(own, "eth0", null, IsServer: false, IsAlone: true) { Subnet = new(own, bits) };
        var finding = Assert.Single(first.OfPorts([IptablesParser.Parse(Ufw, isLegacy: false)]));
        Assert.Contains($"`ufw allow from {source} to any port 4789 proto udp`", finding.Remedy);
    }

    [Fact]
    public void Users_of_firewalld_get_its_commands_which_open_only_forwarding_to_pods()
    {
        const string next = "; firewall-cmd --permanent --policy pods ";
        const string policy = $"--new-policy pods{next}--add-ingress-zone ANY{next}--add-egress-zone ANY{next}"
            + "--add-rich-rule 'rule family=ipv4 source address=10.244.0.0/16 accept' "
            + "--add-rich-rule 'rule family=ipv4 destination address=10.244.0.0/16 accept'";
        string[] changes = ["--add-port 4789/udp", "--add-port 7000/tcp", policy];
        Assert.Equal(changes.Select(change => $"firewall-cmd --permanent {change} && firewall-cmd --reload"),
            Run(Server, NftablesParser.Parse(Zones)).Select(finding => finding.Remedy.Split('`')[1]));
    }

    [Fact]
    public void Firewalld_passes_with_the_advised_policy()
    {
        // Shortened from the table of firewalld 1.3.
        var tables = NftablesParser.Parse("""
            table inet firewalld {
                chain filter_INPUT {
                    type filter hook input priority filter + 10; policy accept;
                    ct status dnat accept
                    reject with icmpx admin-prohibited
                }
                chain filter_FORWARD {
                    type filter hook forward priority filter + 10; policy accept;
                    ct status dnat accept
                    goto filter_FWD_public
                }
                chain filter_FWD_public {
                    jump filter_FWD_policy_pods_allow
                    reject with icmpx admin-prohibited
                }
                chain filter_FWD_policy_pods_allow {
                    ip saddr 10.244.0.0/16 accept
                    ip daddr 10.244.0.0/16 accept
                }
            }
            """);
        Assert.Empty(Server.OfPods(tables, ClusterRanges.Default.Pods[0]));
        Assert.Single(Server.OfPods(tables, Ipv4Range.TryParse("172.21.0.0/16")!.Value));
    }

    [Theory]
    [InlineData(true, "iptables-legacy")]
    [InlineData(false, "iptables")]
    public void The_advised_rule_admits_DNS_and_no_other_port_of_the_host(bool isLegacy, string binary)
    {
        const string dropAll = "-A INPUT -j DROP";
        var findings = Run(Server, [IptablesParser.Parse(Ufw + Open + dropAll, isLegacy)]);
        var command = Assert.Single(findings, finding => finding.Problem.Contains("DNS")).Remedy.Split('`')[1];
        Assert.StartsWith($"{binary} -I INPUT ", command);

        var rule = command.Replace($"{binary} -I", "-A");
        var table = IptablesParser.Parse($"{Ufw}{Open}{rule}\n{dropAll}", isLegacy);
        Assert.DoesNotContain(Run(Server, [table]), finding => finding.Problem.Contains("DNS"));
        var toDaemon = new Packet("input", "tcp", 5432, IPAddress.Parse("10.244.0.2"), Server.Address, "cp0");
        Assert.NotNull(table.FindBlocker(toDaemon));
    }

    [Fact]
    public void Rules_are_evaluated_for_the_clusters_own_pod_range()
    {
        const string rules = "-A FORWARD -s 172.20.0.0/16 -j ACCEPT\n-A FORWARD -j REJECT";
        FirewallTable[] tables = [IptablesParser.Parse(Ufw + rules, isLegacy: false)];
        Assert.Empty(Server.OfPods(tables, Ipv4Range.TryParse("172.20.0.0/16")!.Value));
        var finding = Assert.Single(Server.OfPods(tables, Ipv4Range.TryParse("172.21.0.0/16")!.Value));
        Assert.Contains("`ufw route allow from 172.21.0.0/16` and `ufw route allow to 172.21.0.0/16`", finding.Remedy);
    }

    private static List<Finding> Run(FirewallCheck check, IReadOnlyList<FirewallTable> tables) =>
        [.. check.OfPorts(tables), .. check.OfPods(tables, ClusterRanges.Default.Pods[0])];
}
