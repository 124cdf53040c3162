using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Backups.Volumes;

/// <summary>
/// Records on a volume what its agent must know once the claim and the namespace are gone: whose data it keeps, and
/// whether it need not (ADR 262). An unmarked volume is kept, and needs a grant.
/// </summary>
internal static class VolumeMarks
{
    /// <summary>Returns the patch that brings a volume's marks up to date, or null.</summary>
    public static JsonObject? PatchFor(PersistentVolume volume, PersistentVolumeClaim claim, Namespace team)
    {
        // Any user who can create a claim can give it the name of any volume.
        if (volume.LocalNode is null || volume.Spec.ClaimRef?.Uid != claim.Metadata.Uid) return null;

        // The cache may still have the namespace's predecessor.
        if (team.Metadata.IsBeingDeleted) return null;

        // The data from before a restore needs no backup, but is not worthless.
        var isDisposable = DisposableClaims.Includes(claim.Metadata)
            && PreviousClaim.OriginalOf(claim.Metadata.Name) is null;
        var marked = volume.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.NamespaceUid);
        if (marked == team.Metadata.Uid && volume.IsDisposable == isDisposable) return null;
        var patch = new JsonObject();
        var annotations = patch.Metadata().ObjectOrNew("annotations");
        annotations[LocalVolumeAnnotations.NamespaceUid] = team.Metadata.Uid;
        annotations[LocalVolumeAnnotations.Disposable] = isDisposable ? "true" : null;
        return patch;
    }

    /// <summary>Hands the volumes that release 0.7 has retained as last copies over to their agents.</summary>
    public static async Task MigrateLastCopiesAsync(IResourceClient client, CancellationToken stop)
    {
        foreach (var volume in await client.ListAsync<PersistentVolume>(ListQuery.All, stop))
        {
            var mark = volume.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.LastCopy);
            if (mark is null) continue;
            var isReleased = volume.Status.Phase == VolumePhase.Released;
            var patch = new JsonObject();
            var annotations = patch.Metadata().ObjectOrNew("annotations");
            annotations[LocalVolumeAnnotations.NamespaceUid] = mark.Split(' ')[0];

            // The mark stays until the deletion, which is repeated if the leader stops in between.
            if (!isReleased) annotations[LocalVolumeAnnotations.LastCopy] = null;
            patch.ObjectOrNew("spec")["persistentVolumeReclaimPolicy"] = "Delete";
            await client.MergePatchAsync(volume.ToKey(), patch, stop).OrNullIfNotFound();
            if (isReleased) await client.DeleteIfExistsAsync(volume, stop);
        }
    }
}
