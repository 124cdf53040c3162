using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.PersistentVolumes;

/// <summary>
/// Derives the phase of each PersistentVolume from its claim, applies the reclaim policy once that claim is gone, and
/// removes the finalizers of a deleted volume once its directory has been removed. External provisioners delete data
/// when they see <c>Released</c>.
/// </summary>
public sealed class VolumeReclaimer : IReconciler<PersistentVolume>
{
    private static readonly TimeSpan PodPollInterval = TimeSpan.FromSeconds(5);

    public static string Name => "persistentvolume-reclaimer";

    // A claim precedes the volume's reference to its UID. So if a cache that has caught up with the volume lacks it,
    // it has been deleted.
    public static Interest Interest => Interest.For<PersistentVolume>()
        .Watches<PersistentVolumeClaim>(waitForCache: true)
        .Watches<PersistentVolumeClaim>(ReservedFor)
        .Watches<Pod>()
        .WatchesDeletions<Node>(TerminatingVolumesOn);

    public Plan Reconcile(PersistentVolume resource, World world)
    {
        var plan = new Plan();
        var claim = ClaimOf(resource, world);
        if (IsSurplus(resource, claim) && !IsReclaimedIfSurplus(resource))
        {
            return plan.Patch(resource, VolumeDocument.UnbindPatch(resource));
        }

        var phase = PhaseOf(resource, claim);
        if (resource.Status.Phase == VolumePhase.Bound && phase == VolumePhase.Released && IsDeletedHere(resource))
        {
            if (IsStillMounted(resource, world) || WouldBeErased(resource, world))
            {
                return plan.RequeueAfter(PodPollInterval);
            }

            // Before the phase changes, because only this transition deletes: a volume that is created with the UID of
            // a former claim, as from an export, must keep its data. The next reconcile sets the phase.
            if (!resource.Metadata.IsBeingDeleted) return plan.DeleteUnchanged(resource);
        }

        plan.SetStatus(resource, resource with { Status = resource.Status with { Phase = phase } });
        if (resource.Metadata.IsBeingDeleted) RemoveFinalizers(plan, resource, phase, world);
        return plan;
    }

    /// <summary>Returns whether a move or restore still decides what happens to a volume (ADR 144).</summary>
    internal static bool IsUnfinishedCopy(PersistentVolume volume) =>
        volume.Metadata.Annotations?.ContainsKey(LocalVolumeAnnotations.Replaces) == true;

    private static IEnumerable<ObjectName> ReservedFor(PersistentVolumeClaim claim, World world)
    {
        var volumes = world is IIndexedWorld indexed
            ? indexed.Indexed<PersistentVolume>(InformerSet.VolumesByClaim, claim.Metadata.Uid)
            : world.All<PersistentVolume>().Where(volume => volume.Spec.ClaimRef?.Uid == claim.Metadata.Uid);
        return volumes.Select(volume => new ObjectName(null, volume.Metadata.Name));
    }

    private static IEnumerable<ObjectName> TerminatingVolumesOn(Node node, World world) => world.All<PersistentVolume>()
        .Where(volume => volume.Metadata.IsBeingDeleted && volume.LocalNode == node.Metadata.Name)
        .Select(volume => new ObjectName(null, volume.Metadata.Name));

    private static PersistentVolumeClaim? ClaimOf(PersistentVolume volume, World world) =>
        volume.Spec.ClaimRef is { Name: { } name } owner
            && world.Get<PersistentVolumeClaim>(owner.Namespace, name) is { } claim && claim.Metadata.Uid == owner.Uid
            ? claim : null;

    // The claim got another volume. A directory is exempt: it is a side of a move, which releases it, and its data
    // must not be offered to a later claim.
    private static bool IsSurplus(PersistentVolume volume, PersistentVolumeClaim? claim) =>
        volume.LocalNode is null && claim?.Spec.VolumeName is { Length: > 0 } bound && bound != volume.Metadata.Name;

    private static bool IsReclaimedIfSurplus(PersistentVolume volume) =>
        VolumeDocument.HasExternalDeleter(volume) && volume.Spec.PersistentVolumeReclaimPolicy == "Delete";

    private static string PhaseOf(PersistentVolume volume, PersistentVolumeClaim? claim)
    {
        if (string.IsNullOrEmpty(volume.Spec.ClaimRef?.Uid)) return VolumePhase.Available;
        if (claim?.Spec.VolumeName == volume.Metadata.Name) return VolumePhase.Bound;
        var current = volume.Status.Phase ?? VolumePhase.Pending;
        var isUnwanted = claim is null ? !IsUnfinishedCopy(volume) : IsSurplus(volume, claim);
        return isUnwanted && current != VolumePhase.Failed ? VolumePhase.Released : current;
    }

    // The object of a CSI driver's volume is the only record of its storage, so only its provisioner deletes it.
    private static bool IsDeletedHere(PersistentVolume volume) => volume.Spec.PersistentVolumeReclaimPolicy == "Delete"
        && volume.DriverSource is null && !VolumeDocument.HasExternalDeleter(volume);

    // The volume waits for the upgrade of its agent.
    private static bool WouldBeErased(PersistentVolume volume, World world) => !volume.IsDisposable
        && volume.LocalNode is { } name && world.Get<Node>(null, name) is { } node && !KeptVolume.IsSupportedBy(node);

    // Removing a claim's finalizers by hand deletes it under its pods.
    private static bool IsStillMounted(PersistentVolume volume, World world)
    {
        if (volume.LocalNode is not { } node || volume.Spec.ClaimRef is not { Name: { } name } owner) return false;
        var recreated = world.Get<PersistentVolumeClaim>(owner.Namespace, name)?.Metadata.CreationTimestamp;
        return world.PodsOnNode(node).Any(pod => pod.Metadata.Namespace == owner.Namespace && !pod.IsFinished
            && pod.Metadata.DeletionGracePeriodSeconds != 0 && !(pod.Metadata.CreationTimestamp >= recreated)
            && pod.Spec.Volumes.Any(one => one.ClaimNameIn(pod.Metadata.Name) == name));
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
