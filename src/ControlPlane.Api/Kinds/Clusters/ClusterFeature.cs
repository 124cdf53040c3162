using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Resources;

namespace ControlPlane.Api.Kinds.Clusters;

/// <summary>
/// A cluster-wide choice that opens ports or keeps information about people. A new cluster has all of them enabled. A
/// correction is never a feature.
/// </summary>
/// <param name="Name">The feature's key in the ConfigMap <see cref="Key"/>.</param>
/// <param name="Check">What an administrator must check or accept before enabling it.</param>
internal sealed record ClusterFeature(string Name, string Description, string Check)
{
    /// <summary>The ConfigMap that holds the <see cref="ClusterSettings"/>.</summary>
    public static ResourceKey Key { get; } = new(ConfigMap.Resource, "kube-system", "controlplane-features");

    public static ClusterFeature Ingress { get; } = new("ingress",
        "Serve Ingresses with the built-in proxy",
        "Give other controllers' Ingresses a class");

    public static ClusterFeature IngressNginx { get; } = new("ingress-nginx",
        "Also serve the Ingresses of the class `nginx`",
        "It publishes the Ingresses that `doctor` lists for their class");

    public static ClusterFeature LoadBalancer { get; } = new("load-balancer",
        "Expose LoadBalancer Services on the nodes' addresses",
        "Check `kubectl get services -A` for ones that must stay private");

    public static ClusterFeature LogRetention { get; } = new("log-retention",
        "Keep logs on their node for a week after their pods are gone",
        "Deleting a pod no longer erases its log. Each node uses up to 2 GiB. Disabling it erases those logs");

    public static ClusterFeature UsageByUser { get; } = new("usage-by-user",
        "Store each user's part of a queue's usage",
        "Whoever may list the pods of a queue sees the names and hours of its users");

    public static IReadOnlyList<ClusterFeature> All { get; } =
        [Ingress, IngressNginx, LoadBalancer, LogRetention, UsageByUser];
}
