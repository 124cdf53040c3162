using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Runtimes.Containers;

/// <summary>Translates a container's requests and limits into kernel settings, by the kubelet's rules. Pure.</summary>
internal static class ContainerResources
{
    private const int GuaranteedScore = -997, BestEffortScore = 1000, OwnerBonus = 500;

    // The proxy's heap and the pages of its binary.
    private const long ProxyMemoryBytes = 128 << 20;

    /// <summary>
    /// Returns the cgroup limits. A container without its own limit gets the one in the pod's <c>spec.resources</c>.
    /// </summary>
    public static CgroupLimits LimitsOf(Pod pod, Container container)
    {
        Quantity? Limit(string name) =>
            Find(container.Resources?.Limits, name) ?? Find(pod.Spec.Resources?.Limits, name);
        var memoryLimitBytes = Limit("memory")?.Value ?? 0;
        var cpuLimitMilli = Limit("cpu")?.MilliValue ?? 0;
        var cpuRequestMilli = Find(container.Resources?.Requests, "cpu")?.MilliValue ?? 0;
        if (!IngressProxyPod.Is(pod)) return CgroupLimits.Of(memoryLimitBytes, cpuLimitMilli, cpuRequestMilli);

        // The proxy weighs as much as all pods of a full node. A request would block its surge on such a node.
        var weightMilli = Math.Max(cpuRequestMilli, Environment.ProcessorCount * 1000L);
        var limits = CgroupLimits.Of(memoryLimitBytes, cpuLimitMilli, weightMilli);
        return limits with { ProtectedMemoryBytes = ProxyMemoryBytes };
    }

    /// <summary>
    /// Returns the <c>oom_score_adj</c>. The less memory a container requests, the sooner the OOM killer picks it.
    /// </summary>
    /// <param name="node">The node's resources by name.</param>
    public static int OomScoreOf(Pod pod, Container container, IReadOnlyDictionary<string, Quantity> node)
    {
        if (Reclaiming.IsRevocable(pod)) return BestEffortScore;
        if (pod.Spec.PriorityClassName == "system-node-critical" || pod.Status.QosClass == "Guaranteed")
        {
            return GuaranteedScore;
        }

        if (pod.Status.QosClass != "Burstable") return BestEffortScore;
        var share = node.TryGetValue("memory", out var capacity) && capacity.Value > 0
            ? (double)(Find(container.Resources?.Requests, "memory")?.Value ?? 0) / capacity.Value : 0;
        return Math.Clamp(1000 - (int)(1000 * Math.Min(share, 1)), 1000 + GuaranteedScore, BestEffortScore - 1);
    }

    /// <summary>
    /// Returns the highest score of a regular container next to borrowers. The kernel adds a process's share of the
    /// memory, so with <see cref="OomScoreOf"/> one that is above its request could die before a small borrower.
    /// </summary>
    public static int OwnerOomScoreOf(Pod pod, Container container, IReadOnlyDictionary<string, Quantity> node) =>
        Math.Max(OomScoreOf(pod, container, node) - OwnerBonus, 1000 + GuaranteedScore);

    private static Quantity? Find(IReadOnlyDictionary<string, string>? amounts, string name) =>
        Quantity.TryParse(amounts?.GetValueOrDefault(name) ?? "", out var amount) && !amount.IsZero ? amount : null;
}
