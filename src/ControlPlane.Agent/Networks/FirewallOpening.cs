using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Networks;

/// <summary>One rule that pods need in a firewall that drops by policy.</summary>
/// <param name="Chain">Of the table <c>filter</c> of iptables.</param>
/// <param name="IsFromPods">True: it accepts packets from pods. False: packets to pods.</param>
internal sealed record FirewallOpening(string Chain, bool IsFromPods)
{
    /// <summary>Agents know the rule by this text.</summary>
    public string Comment => IsFromPods ? "controlplane-from-pods" : "controlplane-to-pods";

    /// <summary>The command that adds the rule.</summary>
    public string Command(string program) => $"{program} -A {Chain} {(IsFromPods ? "-s" : "-d")} "
        + $"{ClusterNetwork.Pods} -m comment --comment {Comment} -j ACCEPT";
}
