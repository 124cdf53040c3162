using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>The cluster's one address, which keepalived holds on an ingress node (ADR 224).</summary>
internal static class FloatingAddress
{
    /// <summary>The key in the ConfigMap of the feature switches.</summary>
    public const string Setting = "floating-address";

    /// <summary>Selects the nodes that may hold the address.</summary>
    public const string CandidateSelector = $"{BuiltInIngress.NodeLabel}=true";

    /// <summary>The path at which the ingress proxy reports whether its node should get visitors.</summary>
    public const string HealthPath = "/.controlplane/healthz";

    /// <summary>Returns the setting, which may be any string, or null if there is none.</summary>
    public static string? Of(ConfigMap? switches) =>
        switches?.Data?.GetValueOrDefault(Setting) is { } text and not ("" or "none") ? text : null;

    public static bool IsCandidate(Node node) =>
        node.Metadata.Labels?.GetValueOrDefault(BuiltInIngress.NodeLabel) == "true";

    /// <summary>Returns whether a node last reported that it runs keepalived for an address.</summary>
    public static bool CanHold(Node node, string? address) =>
        IsCandidate(node) && FloatingReport.Of(node) is { Error: null } report && report.Address == address;
}
