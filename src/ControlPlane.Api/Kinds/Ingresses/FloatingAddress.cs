using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Services;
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

    /// <summary>Returns whether the address serves a LoadBalancer. A public one does so only on request.</summary>
    /// <param name="requested">The Service's <c>loadBalancerIP</c>.</param>
    public static bool Serves(string address, string? requested, bool hasSourceRanges) =>
        hasSourceRanges || requested == address || !PrivateRanges.IsPublic(address);

    /// <inheritdoc cref="Serves(string, string?, bool)"/>
    public static bool Serves(string address, ServiceSpec spec) =>
        Serves(address, spec.LoadBalancerIP, spec.LoadBalancerSourceRanges is [_, ..]);
}
