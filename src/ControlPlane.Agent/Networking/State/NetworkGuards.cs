using ControlPlane.Api.Kinds.ConfigMaps;

namespace ControlPlane.Agent.Networking.State;

/// <summary>The restrictions of a node's rules that depend on a feature switch. By default, all are off.</summary>
internal readonly record struct NetworkGuards
{
    /// <summary>Whether masquerading moves a source port below 1024, unless the host itself sent the packet.</summary>
    public bool RemapsPrivilegedPorts { get; init; }

    public static NetworkGuards Of(ClusterSettings settings) => new()
    {
        RemapsPrivilegedPorts = settings.IsEnabled(ClusterFeature.UnprivilegedPorts),
    };
}
