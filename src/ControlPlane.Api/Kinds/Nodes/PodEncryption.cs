namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>The cluster's setting that encrypts pod traffic between nodes (ADR 206).</summary>
internal static class PodEncryption
{
    /// <summary>The key in the ConfigMap of the feature switches.</summary>
    public const string Setting = "pod-encryption";

    public const string WireGuard = "wireguard", None = "none";

    /// <summary>The annotation with a node's public key, in Base64.</summary>
    public const string KeyAnnotation = "controlplane.dev/wireguard-key";
}
