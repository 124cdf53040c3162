using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Health.Objects;

/// <summary>An object of any kind that a snapshot includes.</summary>
/// <remarks>
/// Every snapshot reads the same fields of every pod, so they are cached here. In the typed view they are several
/// references apart, and with 50,000 pods each hop is a CPU cache miss.
/// </remarks>
public sealed record ClusterItem(ResourceObject Object, IResource View)
{
    public ResourceKey Key => Object.Key;

    public ObjectMeta Metadata => View.Metadata;

    /// <summary>The object as a pod, or null for other kinds.</summary>
    public Pod? Pod { get; } = View as Pod;

    public string? OwnerUid { get; } = View.Metadata.ControllerRef?.Uid;

    public DateTime Created { get; } = View.Metadata.CreationTimestamp.UtcDateTime;

    /// <summary>When a watch delivered this version of an EndpointSlice. The default value otherwise.</summary>
    public DateTime ObservedAt { get; init; }

    /// <summary>The node on which the pod holds resources, or null.</summary>
    public string? NodeName { get; } = View is Pod { IsBound: true, IsFinished: false } pod ? pod.Spec.NodeName : null;

    public ComputeAmounts Requests { get; } =
        View is Pod pod ? ComputeAmounts.Of(PodTotals.Requests(pod.Spec)) : default;

    public bool IsRevocable { get; } = View is Pod pod && Reclaiming.IsRevocable(pod);

    /// <summary>Whether the object is a pod that waits for a node.</summary>
    internal bool IsQueued { get; } = View is Pod { IsBound: false, IsAlive: true };

    /// <summary>Whether the object is a pod that is neither ready nor terminating.</summary>
    public bool IsUnready { get; } = View is Pod { IsReady: false, Metadata.IsBeingDeleted: false };

    /// <summary>Until when a ready pod has not outlived its last crash. The default value for most.</summary>
    internal DateTime UnprovenUntil { get; } = View is Pod pod ? Restarts.UnprovenUntil(pod) : default;

    /// <summary>Whether the object is a pod that is being deleted, and has not stopped.</summary>
    internal bool IsTerminating { get; } = View is Pod { IsFinished: false, Metadata.IsBeingDeleted: true };

    /// <summary>Returns the pods among the items, newest first.</summary>
    public static IEnumerable<Pod> PodsIn(IEnumerable<ClusterItem> items) => items.Where(item => item.Pod is not null)
        .OrderByDescending(item => item.Created).ThenBy(item => item.Object.Name, StringComparer.Ordinal)
        .Select(item => item.Pod!);
}
