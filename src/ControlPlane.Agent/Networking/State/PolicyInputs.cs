using System.Net;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.NetworkPolicies;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Networking.State;

/// <summary>The cluster state that NetworkPolicies depend on.</summary>
/// <param name="Pods">The results of <see cref="Trim"/>.</param>
internal sealed record PolicyInputs(
    IReadOnlyList<NetworkPolicyView> Policies, IReadOnlyList<Pod> Pods, IReadOnlyList<Namespace> Namespaces)
{
    public static readonly PolicyInputs Empty = new([], [], []);

    /// <summary>Returns the fields that policies use, or null if the pod has no IPv4 address of its own.</summary>
    public static Pod? Trim(Pod? pod) => pod is { IsFinished: false } && pod.Status.PodIP != pod.Status.HostIP
        && ApiAddresses.Ipv4Address(pod.Status.PodIP) is { } own ? WithAddress(pod, own) : null;

    /// <summary>Like <see cref="Trim"/>, for a local pod whose address may not be in its status yet.</summary>
    public static Pod WithAddress(Pod pod, IPAddress address)
    {
        var metadata = pod.Metadata;
        var ports = pod.Spec.InitContainers.Concat(pod.Spec.Containers).SelectMany(container => container.Ports);
        return new()
        {
            Metadata = new() { Namespace = metadata.Namespace, Uid = metadata.Uid, Labels = metadata.Labels },
            Spec = new() { NodeName = pod.Spec.NodeName, Containers = [new() { Ports = [.. ports] }] },
            Status = new() { PodIP = address.ToString() },
        };
    }
}
