using System.Collections.Immutable;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StorageClasses;
using ControlPlane.Api.Resources;
using ControlPlane.Scheduler.Constraints;

namespace ControlPlane.Controllers.Scheduling.Constraints;

/// <summary>
/// Derives node constraints from a pod's PersistentVolumeClaims: once a claim has data, the pod must run where the data
/// is.
/// </summary>
/// <param name="find">Returns a cached object by kind, namespace and name, or null.</param>
internal sealed class VolumeConstraints(Func<ResourceDescriptor, string?, string, ResourceObject?> find)
{
    /// <summary>The kinds that this class reads.</summary>
    public static ImmutableArray<ResourceDescriptor> Kinds =>
        [PersistentVolumeClaim.Resource, PersistentVolume.Resource, StorageClass.Resource];

    public static bool HasClaims(Pod pod) =>
        pod.Spec.Volumes.Any(volume => volume is not { PersistentVolumeClaim: null, Ephemeral: null });

    /// <summary>Adds the constraints of the pod's claims.</summary>
    public PlacementConstraints AddTo(PlacementConstraints constraints, Pod pod)
    {
        foreach (var volume in pod.Spec.Volumes)
        {
            if (volume.ClaimNameIn(pod.Metadata.Name) is not { } name) continue;
            var claim = find(PersistentVolumeClaim.Resource, pod.Metadata.Namespace, name)?.As<PersistentVolumeClaim>();
            var obstacle = volume.Ephemeral is null ? null
                : claim is null
                    ? $"waiting for ephemeral volume controller to create the persistentvolumeclaim \"{name}\""
                : EphemeralVolumeSource.OwnershipError(pod.Metadata, claim.Metadata);
            obstacle ??= ObstacleOf(claim, name);
            if (obstacle is not null) return constraints with { Obstacle = obstacle };
            if (PlaceOf(claim!) is { } place)
            {
                constraints = constraints with { Volumes = constraints.Volumes.Add(place) };
            }
        }

        return constraints;
    }

    private string? ObstacleOf(PersistentVolumeClaim? claim, string name)
    {
        if (claim is null) return $"persistentvolumeclaim \"{name}\" not found";
        if (claim.Metadata.IsBeingDeleted) return $"persistentvolumeclaim \"{name}\" is being deleted";
        if (claim.Status.Phase == "Lost") return $"persistentvolumeclaim \"{name}\" has lost its volume";
        if (claim.SelectedNode is not null || VolumeOf(claim) is not null) return null;
        return WhyUnbound(claim) is { } reason
            ? $"pod has unbound immediate PersistentVolumeClaims (persistentvolumeclaim \"{name}\": {reason})"
            : null;
    }

    // Returns null if the claim can be provisioned on whichever node the pod is assigned to.
    private string? WhyUnbound(PersistentVolumeClaim claim)
    {
        if (claim.Spec.VolumeName is { Length: > 0 } volume) return $"persistentvolume \"{volume}\" not found";
        if (claim.Spec.StorageClassName is not { Length: > 0 } name) return "no storage class and no matching volume";
        var found = find(StorageClass.Resource, null, name)?.As<StorageClass>();
        if (found is null) return $"storage class \"{name}\" not found";
        return found.Provisioner == StorageClass.Local ? null : $"no matching volume of storage class \"{name}\"";
    }

    private VolumeAffinity? PlaceOf(PersistentVolumeClaim claim)
    {
        var name = claim.Metadata.Name;
        if (VolumeOf(claim) is { } volume)
        {
            if (volume.LocalNode is { } directoryNode) return On(directoryNode, name);
            return volume.Spec.NodeAffinity?.Required is { } required
                ? new(
                    PodConstraints.TermsOf(required),
                    $"persistentvolumeclaim \"{name}\" has volume {volume.Metadata.Name}")
                : null;
        }

        return claim.SelectedNode is { } node ? On(node, name) : null;
    }

    private static VolumeAffinity On(string node, string claim) => new(
        [new NodeTerm([], [new NodeRequirement("metadata.name", NodeOperator.In, [node])])],
        $"persistentvolumeclaim \"{claim}\" is stored on node {node}");

    private PersistentVolume? VolumeOf(PersistentVolumeClaim claim) => claim.Spec.VolumeName is { Length: > 0 } name
        ? find(PersistentVolume.Resource, null, name)?.As<PersistentVolume>()
        : null;
}
