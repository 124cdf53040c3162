using System.Net;
using ControlPlane.Agent.Networking.Netlink;
using ControlPlane.Agent.Networking.Nftables;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networking.Firewall;

/// <summary>What an accept rule is for.</summary>
internal enum AllowedTraffic
{
    FromPods,
    ToPods,

    /// <summary>Replies, and what a DNAT rule leads to the host: DNS, the API, and a Service's host ports.</summary>
    Services,

    /// <summary>The pings with which other nodes test the tunnel.</summary>
    Pings,

    /// <summary>The SYNs of other nodes' <see cref="KernelProbe"/>.</summary>
    Probes,
}

/// <summary>An accept rule that pods need in a chain of iptables' <c>filter</c> table whose policy is DROP.</summary>
/// <param name="Pods">One of the cluster's pod CIDRs.</param>
internal sealed record FirewallAllowRule(AllowedTraffic Traffic, IPNetwork Pods)
{
    public const string Input = "INPUT", Forward = "FORWARD";

    private const byte Icmp = 1;

    public string Chain => Traffic is AllowedTraffic.FromPods or AllowedTraffic.ToPods ? Forward : Input;

    public bool IsFromPods => Traffic != AllowedTraffic.ToPods;

    /// <summary>
    /// The comment by which agents identify the rule. It never contains the comment for another CIDR as a substring.
    /// </summary>
    public string Comment =>
        ($"{Pods}" == ClusterNetwork.Pods ? "controlplane" : $"controlplane-{Pods}") + $"-{Syntax.Name}";

    /// <summary>See <see cref="NftablesBatch.AddRule"/>.</summary>
    public byte? CompatProtocol => Traffic == AllowedTraffic.Probes ? DnatRule.Tcp : null;

    private (string Name, string Match) Syntax => Traffic switch
    {
        AllowedTraffic.FromPods => ("from-pods", ""),
        AllowedTraffic.ToPods => ("to-pods", ""),
        AllowedTraffic.Services => ("services", " -m conntrack --ctstate RELATED,ESTABLISHED,DNAT"),
        AllowedTraffic.Pings => ("pings", " -p icmp"),
        _ => ("probes", $" -p tcp --dport {KernelProbe.Port}"),
    };

    /// <summary>Returns the iptables command that adds the rule.</summary>
    public string Command(string binary) => $"{binary} -A {Chain} {(IsFromPods ? "-s" : "-d")} "
        + $"{Pods}{Syntax.Match} -m comment --comment {Comment} -j ACCEPT";

    /// <summary>
    /// Adds the rule's expressions. It uses only those that iptables can parse: otherwise that rejects the whole table,
    /// which breaks Docker.
    /// </summary>
    public void WriteTo(NetlinkMessage rule)
    {
        if (IsFromPods) rule.RequireSource(Pods);
        else rule.RequireDestination(Pods);
        switch (Traffic)
        {
            case AllowedTraffic.Services:
                rule.RequireEstablishedOrDnatAsIptables();
                break;
            case AllowedTraffic.Pings:
                rule.RequireProtocol(Icmp);
                break;
            case AllowedTraffic.Probes:
                rule.RequireTcpPortAsIptables(KernelProbe.Port);
                break;
        }

        rule.Count();
        rule.Accept();
    }
}
