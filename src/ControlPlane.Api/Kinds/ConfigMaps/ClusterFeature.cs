using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Kinds.ConfigMaps;

/// <summary>
/// A cluster-wide switch for behavior that an upgrade must not turn on by itself. A new cluster starts with all
/// features enabled, and an upgraded cluster opts in.
/// </summary>
/// <param name="Name">The feature's key in the ConfigMap <see cref="Key"/>.</param>
public sealed record ClusterFeature(string Name, string Description)
{
    /// <summary>The ConfigMap that holds the switches. An upgraded cluster may lack it.</summary>
    public static ResourceKey Key { get; } = new(ConfigMap.Resource, "kube-system", "controlplane-features");

    public static ClusterFeature Ingress { get; } = new("ingress", "Serve Ingresses with the built-in proxy");

    public static ClusterFeature LoadBalancer { get; } =
        new("load-balancer", "Expose LoadBalancer Services on the nodes' addresses");

    public static ClusterFeature NetworkPolicy { get; } = new("network-policy", "Enforce NetworkPolicies");

    public static ClusterFeature FastRecovery { get; } =
        new("fast-recovery", "Replace the stateless pods of a failed node within 60 seconds");

    public static ClusterFeature EarlyReplacement { get; } =
        new("early-replacement", "Start replacements for the stateless pods of a node that is silent for seconds");

    public static ClusterFeature TenantIsolation { get; } =
        new("tenant-isolation", "Keep one namespace from taking shared rules, ports, hosts or guaranteed capacity");

    public static ClusterFeature RuntimeClasses { get; } =
        new("runtime-classes", "Reject new pods whose runtimeClassName names no RuntimeClass");

    public static ClusterFeature HealthCheckPorts { get; } =
        new("health-check-ports", "Serve the healthCheckNodePort of LoadBalancer Services on all nodes");

    public static ClusterFeature VolumeScheduling { get; } =
        new("volume-scheduling", "Enforce ReadWriteOncePod, and WaitForFirstConsumer for existing volumes");

    public static ClusterFeature Reclaim { get; } =
        new("reclaim", "Run preemptible pods on the CPU and memory that other pods request and leave idle");

    public static ClusterFeature DevicePlugins { get; } =
        new("device-plugins", "Let device plug-ins register with agents, and give their devices to containers");

    public static ClusterFeature VolumeQuotas { get; } =
        new("volume-quotas", "Enforce the size of new local volumes on nodes that have project quotas");

    /// <summary>Lets the version floor rise to 4. Disabling it does not lower the floor.</summary>
    public static ClusterFeature VersionLevel4 { get; } =
        new("version-level-4", "Allow the kinds and formats of 0.3; servers can then never roll back to 0.2");

    public static IReadOnlyList<ClusterFeature> All { get; } =
    [
        Ingress, LoadBalancer, NetworkPolicy, FastRecovery, TenantIsolation, RuntimeClasses, HealthCheckPorts,
        VolumeScheduling, Reclaim, EarlyReplacement, DevicePlugins, VolumeQuotas, VersionLevel4,
    ];

    /// <param name="switches">The ConfigMap <see cref="Key"/>, or null if it does not exist.</param>
    public bool IsEnabledIn(ConfigMap? switches) => switches?.Data?.GetValueOrDefault(Name) == "true";
}
