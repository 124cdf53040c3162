using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;

namespace ControlPlane.Controllers.PersistentVolumes;

/// <summary>
/// Maintains the phase of each PersistentVolume, and removes the finalizers of a deleted one once its directory has
/// been removed.
/// </summary>
public sealed class VolumeReclaimer : IReconciler<PersistentVolume>
{
    public static string Name => "persistentvolume-reclaimer";

    public static Interest Interest => Interest.For<PersistentVolume>()
        .Watches<PersistentVolumeClaim>(VolumesOf, waitForCache: true)
        .WatchesDeletions<PersistentVolumeClaim>(ReservedFor)
        .WatchesDeletions<Node>(TerminatingVolumesOn);

    public Plan Reconcile(PersistentVolume resource, World world)
    {
        var plan = new Plan();
        var phase = PhaseOf(resource, world);
        if (phase != resource.Status.Phase)
        {
            plan.SetStatus(resource, resource with { Status = resource.Status with { Phase = phase } });
        }

        if (resource.Metadata.IsBeingDeleted) RemoveFinalizers(plan, resource, phase, world);
        return plan;
    }

    private static IEnumerable<ObjectName> VolumesOf(PersistentVolumeClaim claim) =>
        claim.Spec.VolumeName is { Length: > 0 } name ? [new(null, name)] : [];

    private static IEnumerable<ObjectName> ReservedFor(PersistentVolumeClaim claim, World world) =>
        world.All<PersistentVolume>().Where(volume => volume.Spec.ClaimRef?.Uid == claim.Metadata.Uid)
            .Select(volume => new ObjectName(null, volume.Metadata.Name));

    private static IEnumerable<ObjectName> TerminatingVolumesOn(Node node, World world) => world.All<PersistentVolume>()
        .Where(volume => volume.Metadata.IsBeingDeleted && volume.LocalNode == node.Metadata.Name)
        .Select(volume => new ObjectName(null, volume.Metadata.Name));

    private static string PhaseOf(PersistentVolume volume, World world)
    {
        var owner = volume.Spec.ClaimRef;
        if (owner?.Uid is not { Length: > 0 } uid) return VolumePhase.Available;
        if (volume.Status.Phase == VolumePhase.Released) return VolumePhase.Released;
        var claim = world.Get<PersistentVolumeClaim>(owner.Namespace, owner.Name!);

        // The claim was deleted, or got another volume, while this one was being provisioned.
        var isSurplus = claim?.Metadata.Uid != uid
            || (claim.Spec.VolumeName is { Length: > 0 } bound && bound != volume.Metadata.Name);
        if (isSurplus && VolumeFit.HasExternalDeleter(volume)) return VolumePhase.Released;
        if (claim?.Metadata.Uid == uid) return VolumePhase.Bound;

        // A claim missing from the cache may just be late. If the volume was already Bound, the claim was
        // force-deleted.
        if (volume.Status.Phase == VolumePhase.Bound) return VolumePhase.Released;
        return volume.Status.Phase ?? VolumePhase.Pending;
    }

    private static void RemoveFinalizers(Plan plan, PersistentVolume volume, string phase, World world)
    {
        if (phase == VolumePhase.Bound) return;
        var before = volume.Metadata.Finalizers ?? [];
        var after = before.Remove(PersistentVolume.ProtectionFinalizer);
        // No cleanup is needed if the policy is Retain or the node has been deleted along with its data.
        if (volume.Status.Reason == PersistentVolume.DirectoryRemoved
            || volume.Spec.PersistentVolumeReclaimPolicy != "Delete"
            || volume.LocalNode is not { } node || world.Get<Node>(null, node) is null)
        {
            after = after.Remove(PersistentVolume.DirectoryFinalizer);
        }

        if (after.Length == before.Length) return;
        var finalizers = new JsonArray([.. after.Select(finalizer => (JsonNode)finalizer)]);
        plan.Patch(volume, new JsonObject { ["metadata"] = new JsonObject { ["finalizers"] = finalizers } });
    }
}
