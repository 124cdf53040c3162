using System.Net;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networks;

/// <summary>One rule that pods need in a firewall that drops by policy.</summary>
/// <param name="Chain">Of the table <c>filter</c> of iptables.</param>
/// <param name="IsFromPods">True: it accepts packets from pods. False: packets to pods.</param>
/// <param name="Pods">One of the cluster's pod ranges.</param>
internal sealed record FirewallOpening(string Chain, bool IsFromPods, IPNetwork Pods)
{
    /// <summary>Agents know the rule by this text. No rule's text contains that of another range.</summary>
    public string Comment => ($"{Pods}" == ClusterNetwork.Pods ? "controlplane" : $"controlplane-{Pods}")
        + (IsFromPods ? "-from-pods" : "-to-pods");

    /// <summary>The command that adds the rule.</summary>
    public string Command(string program) => $"{program} -A {Chain} {(IsFromPods ? "-s" : "-d")} "
        + $"{Pods} -m comment --comment {Comment} -j ACCEPT";
}
