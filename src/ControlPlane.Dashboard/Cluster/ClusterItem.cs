using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Resources;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>An object of any kind that the dashboard follows.</summary>
/// <remarks>Every snapshot asks the same of every pod. The answers are kept here: in the view they lie several
/// references apart, and with 50,000 pods each of these is a miss of the processor's cache.</remarks>
public sealed record ClusterItem(ResourceObject Object, IResource View)
{
    public ResourceKey Key => Object.Key;

    public ObjectMeta Metadata => View.Metadata;

    /// <summary>Null for other kinds.</summary>
    public Pod? Pod { get; } = View as Pod;

    public string? OwnerUid { get; } = View.Metadata.ControllerRef?.Uid;

    public DateTime Created { get; } = View.Metadata.CreationTimestamp.UtcDateTime;

    /// <summary>The node on which a pod holds room, or null.</summary>
    public string? NodeName { get; } = View is Pod { IsBound: true, IsFinished: false } pod ? pod.Spec.NodeName : null;

    public double CpuMilli { get; } =
        View is Pod pod && PodTotals.Requests(pod.Spec).TryGetValue("cpu", out var cpu) ? cpu.MilliValue : 0;

    /// <summary>A pod that is not ready, and not being deleted.</summary>
    public bool IsUnready { get; } = View is Pod { IsReady: false, Metadata.IsBeingDeleted: false };

    /// <summary>The pods among some items, the newest first.</summary>
    public static IEnumerable<Pod> PodsIn(IEnumerable<ClusterItem> items) => items.Where(item => item.Pod is not null)
        .OrderByDescending(item => item.Created).ThenBy(item => item.Object.Name, StringComparer.Ordinal)
        .Select(item => item.Pod!);
}
