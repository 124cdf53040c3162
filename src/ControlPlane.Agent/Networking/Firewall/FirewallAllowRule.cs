using System.Net;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networking.Firewall;

/// <summary>An accept rule that pods need in a firewall chain whose policy is DROP.</summary>
/// <param name="Chain">A chain of the iptables <c>filter</c> table.</param>
/// <param name="IsFromPods">True to accept packets from pods, false to accept packets to pods.</param>
/// <param name="Pods">One of the cluster's pod CIDRs.</param>
internal sealed record FirewallAllowRule(string Chain, bool IsFromPods, IPNetwork Pods)
{
    /// <summary>
    /// The comment by which agents identify the rule. It never contains the comment for another CIDR as a substring.
    /// </summary>
    public string Comment => ($"{Pods}" == ClusterNetwork.Pods ? "controlplane" : $"controlplane-{Pods}")
        + (IsFromPods ? "-from-pods" : "-to-pods");

    /// <summary>Returns the iptables command that adds the rule.</summary>
    public string Command(string binary) => $"{binary} -A {Chain} {(IsFromPods ? "-s" : "-d")} "
        + $"{Pods} -m comment --comment {Comment} -j ACCEPT";
}
