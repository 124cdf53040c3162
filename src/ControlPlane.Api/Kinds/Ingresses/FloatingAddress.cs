using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Rules;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>The cluster's one address, which keepalived holds on an ingress node (ADR 224).</summary>
internal static class FloatingAddress
{
    /// <summary>The key in the ConfigMap of the feature switches.</summary>
    public const string Setting = ClusterSettings.FloatingAddressKey;

    /// <summary>Selects the nodes that may hold the address.</summary>
    public const string CandidateSelector = $"{BuiltInIngress.NodeLabel}=true";

    /// <summary>The path at which the ingress proxy reports whether its node should get visitors.</summary>
    public const string HealthPath = "/.controlplane/healthz";

    public static bool IsCandidate(Node node) =>
        node.Metadata.Labels?.GetValueOrDefault(BuiltInIngress.NodeLabel) == "true";

    /// <summary>Returns whether a node last reported that it runs keepalived for an address.</summary>
    public static bool CanHold(Node node, string? address) =>
        IsCandidate(node) && FloatingReport.Of(node) is { Error: null } report && report.Address == address;

    /// <summary>Returns the warning about LoadBalancer Services, or null unless the address is public.</summary>
    public static string? ExposureOf(string? address) => address is null || !PrivateRanges.IsPublic(address) ? null
        : $"the floating address {address} is public, so anyone reaches the ports of LoadBalancer Services; "
            + "set loadBalancerSourceRanges, to 0.0.0.0/0 if that is intended";
}
