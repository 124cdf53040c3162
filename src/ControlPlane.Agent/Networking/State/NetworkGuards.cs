using ControlPlane.Api.Kinds.ConfigMaps;

namespace ControlPlane.Agent.Networking.State;

/// <summary>The restrictions of a node's rules that depend on a feature switch. By default, all are off.</summary>
internal readonly record struct NetworkGuards
{
    /// <summary>Whether masquerading moves a source port below 1024, unless the host itself sent the packet.</summary>
    public bool RemapsPrivilegedPorts { get; init; }

    /// <summary>Whether the built-in load balancer's node ports have its address and source ranges.</summary>
    public bool ConfinesNodePorts { get; init; }

    /// <summary>Whether only pods and nodes can connect to the addresses of pods and Services.</summary>
    public bool DropsNeighbors { get; init; }

    /// <summary>Whether a pod waits for a host port that another namespace's LoadBalancer serves.</summary>
    public bool KeepsBalancerPorts => ConfinesNodePorts;

    /// <summary>Whether pods wait for the node's pod CIDR, instead of using the host's network.</summary>
    public bool RequiresPodRange => DropsNeighbors;

    public static NetworkGuards Of(ClusterSettings settings) => new()
    {
        RemapsPrivilegedPorts = settings.IsEnabled(ClusterFeature.UnprivilegedPorts),
        DropsNeighbors = settings.IsEnabled(ClusterFeature.PrivatePods),

        // Without the built-in load balancer, another one sends its traffic to the node ports.
        ConfinesNodePorts =
            settings.IsEnabled(ClusterFeature.StrictBalancers) && settings.IsEnabled(ClusterFeature.LoadBalancer),
    };
}
