using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Agent.Devices;

/// <summary>The devices of one extended resource that a container needs.</summary>
/// <param name="IsReusable">Whether the container exits before the pod's later containers start.</param>
/// <param name="Share">For fractions of GPUs, a name common to all containers on the same GPUs. Otherwise "".</param>
internal sealed record DeviceRequest(string Container, string Resource, int Count, bool IsReusable, string Share = "")
{
    /// <summary>Returns a pod's requests, in the order in which its containers start.</summary>
    public static IEnumerable<DeviceRequest> Of(Pod pod)
    {
        var containers = pod.Spec.InitContainers.Concat(pod.Spec.Containers).ToList();
        var isShared = containers.Exists(one => AmountsOf(one).Any(amount => amount.Name == Pod.GpuPartResource));

        // The scheduler's indexes say only which pods share a GPU. A pod that bypassed it gets its own.
        var share = pod.Metadata.Annotations?.GetValueOrDefault(Pod.GpusAnnotation) ?? pod.Metadata.Uid;
        return containers.SelectMany((container, index) => AmountsOf(container).Select(amount =>
            isShared && amount.Name is Pod.GpuPartResource or NodeTable.GpuName
                ? new DeviceRequest(container.Name, NodeTable.GpuName, share.Split(',').Length, false, share)
                : new(container.Name, amount.Name, amount.Count,
                    index < pod.Spec.InitContainers.Length && container.RestartPolicy != "Always"))).Distinct();
    }

    private static IEnumerable<(string Name, int Count)> AmountsOf(Container container) =>
        from pair in new[] { container.Resources?.Limits, container.Resources?.Requests }
            .SelectMany(amounts => amounts?.AsEnumerable() ?? []).DistinctBy(pair => pair.Key)
        where pair.Key.Contains('/')
        let count = Quantity.TryParse(pair.Value, out var amount) ? Math.Min(amount.Value, int.MaxValue) : 0
        where count > 0
        select (pair.Key, (int)count);
}
