using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.ReplicaSets;
using ControlPlane.Api.Kinds.ReplicationControllers;
using ControlPlane.Api.Views;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>
/// Detects pods that are a workload's only replica and can be replaced before they are evicted (ADR 102).
/// </summary>
internal sealed class OnlyReplica(PipelineContext context, StoreView view)
{
    /// <summary>Returns whether evicting the pod would cause an outage that a replacement can prevent.</summary>
    public bool Is(Pod pod)
    {
        // A claim would pin the replacement to the node being drained.
        if (!pod.IsReady || pod.Spec.Volumes.Any(volume => volume.PersistentVolumeClaim is not null)) return false;
        var set = Owner<ReplicaSet>(pod);
        var hasOneReplica = Owner<ReplicationController>(pod) is { } controller
            ? (controller.Spec.Replicas ?? 1) == 1 : set is { Replicas: 1 };
        return hasOneReplica && !Singletons.MustNotRunTwice(pod, set is null ? null : Owner<Deployment>(set));
    }

    /// <summary>Returns whether the pod has a replacement that is unschedulable.</summary>
    public bool HasUnschedulableReplacement(Pod pod) =>
        pod.Metadata.ControllerRef is { } owner && context.Values.All<Pod>(view, pod.Metadata.Namespace).Any(other =>
            other.Object.Metadata.ControllerRef?.Uid == owner.Uid && other.Object.IsAlive
            && string.IsNullOrEmpty(other.Object.Status.NominatedNodeName)
            && other.Object.Status.Conditions.Find("PodScheduled") is { IsTrue: false, Reason: "Unschedulable" });

    private T? Owner<T>(IResource owned) where T : class, IResource<T>
    {
        if (owned.Metadata.ControllerRef is not { } reference || reference.Kind != T.Resource.Kind.Kind) return null;
        if (context.Find(view, new ResourceKey(T.Resource, owned.Metadata.Namespace, reference.Name)) is not { } record)
        {
            return null;
        }

        var owner = StoredObjects.ToObject(T.Resource, record).As<T>();
        return owner.Metadata.Uid == reference.Uid && !owner.Metadata.IsBeingDeleted ? owner : null;
    }
}
