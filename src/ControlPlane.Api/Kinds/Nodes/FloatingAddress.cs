using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Ingresses;

namespace ControlPlane.Api.Kinds.Nodes;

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

/// <summary>A candidate's state, as <c>IP[:PORT] holder</c>, <c>IP[:PORT] standby</c> or <c>IP ERROR</c>.</summary>
/// <param name="ApiPort">The port at which the node serves the API on that address, or null.</param>
/// <param name="Error">Why the node cannot hold the address, with the remedy.</param>
internal sealed record FloatingReport(string Address, int? ApiPort = null, bool IsHolder = false, string? Error = null)
{
    public const string Annotation = "controlplane.dev/floating-address";

    private const string Holder = "holder", Standby = "standby";

    public static FloatingReport? Of(Node node) => Parse(node.Metadata.Annotations?.GetValueOrDefault(Annotation));

    public static FloatingReport? Parse(string? text)
    {
        if (text?.Split(' ', 2) is not [var endpoint, var state]) return null;
        var parts = endpoint.Split(':');
        int? port = parts is [_, var digits] && ushort.TryParse(digits, out var number) ? number : null;
        return new(parts[0], port, state == Holder, state is Holder or Standby ? null : state);
    }

    public override string ToString()
    {
        var endpoint = ApiPort is null ? Address : $"{Address}:{ApiPort}";
        return $"{endpoint} {Error ?? (IsHolder ? Holder : Standby)}";
    }
}
