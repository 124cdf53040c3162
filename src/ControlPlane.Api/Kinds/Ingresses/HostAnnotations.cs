namespace ControlPlane.Api.Kinds.Ingresses;

/// <summary>The annotations of an Ingress that give a client facts about hosts that it cannot read itself.</summary>
internal static class HostAnnotations
{
    /// <summary>
    /// If <c>"true"</c>, admission rejects a host of another namespace, so a dry run shows whether a host is free.
    /// </summary>
    public const string Required = "controlplane.dev/require-hosts";

    /// <summary>The hosts that have a certificate, separated by commas. Only the Ingresses of apps get it.</summary>
    public const string Certified = "controlplane.dev/certified-hosts";
}
