using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Controllers.PersistentVolumes;

namespace ControlPlane.Backups.Volumes;

/// <summary>
/// Keeps the volume of a claim that is deleted while its backups are not safe (ADR 245). It changes the reclaim policy
/// beforehand, so it needs nothing from the client that deletes. Every method is idempotent.
/// </summary>
internal sealed class LastCopies(IResourceClient client, TimeProvider time, CancellationToken stop)
{
    private const string Annotation = LocalVolumeAnnotations.LastCopy;

    /// <summary>Returns the reclaim policy that a volume's owner has chosen.</summary>
    public static string? PolicyOf(PersistentVolume volume) =>
        MarkOf(volume) is null ? volume.Spec.PersistentVolumeReclaimPolicy : "Delete";

    public async Task ProtectAsync(PersistentVolumeClaim claim, PersistentVolume volume)
    {
        if (PolicyOf(volume) != "Delete" || volume.Metadata.IsBeingDeleted) return;
        if (MarkOf(volume) is null)
        {
            var team = await client.GetAsync<Namespace>(null, claim.Metadata.Namespace!, stop);
            await client.MergePatchAsync(volume.ToKey(), PatchOf(team.Metadata.Uid), stop);
        }

        await AnnotateAsync(claim, "true");
    }

    /// <summary>Undoes <see cref="ProtectAsync"/>, once the claim has a safe backup.</summary>
    public async Task UnprotectAsync(PersistentVolumeClaim claim, PersistentVolume volume)
    {
        if (claim.Metadata.IsBeingDeleted) return;
        await AnnotateAsync(claim, null);
        if (MarkOf(volume) is not null) await PatchUnchangedAsync(volume, PatchOf(null));
    }

    /// <summary>Gives a protected volume whose claim is gone to a new claim, or deletes it after its time.</summary>
    public async Task SweepAsync(PersistentVolume volume)
    {
        if (volume.Status.Phase != VolumePhase.Released || MarkOf(volume)?.Split(' ') is not { } words) return;
        if (!Timestamps.TryParse(words.ElementAtOrDefault(1), out var deletedAt))
        {
            await PatchUnchangedAsync(volume, PatchOf($"{words[0]} {Timestamps.Format(time.GetUtcNow())}"));
            return;
        }

        if ((time.GetUtcNow() - deletedAt).TotalDays > PreviousClaim.RetentionDays)
        {
            // The mark stays until the deletion, which is repeated if the leader stops in between.
            var policy = PatchOf(MarkOf(volume));
            policy["spec"]!["persistentVolumeReclaimPolicy"] = "Delete";
            if (await PatchUnchangedAsync(volume, policy)) await client.DeleteIfExistsAsync(volume, stop);
            return;
        }

        // A later namespace with the same name may be another team's.
        var isReplaced = volume.Metadata.Annotations!.ContainsKey(LocalVolumeAnnotations.SupersededBy);
        if (isReplaced || volume.Spec.ClaimRef is not { Namespace: { } team, Name: { } claim }) return;
        if ((await client.FindAsync<Namespace>(null, team, stop))?.Metadata.Uid != words[0]) return;
        await BindAsync(volume, team, PreviousClaim.DeletedNameOf(claim, deletedAt));
    }

    private static string? MarkOf(PersistentVolume volume) =>
        volume.Metadata.Annotations?.GetValueOrDefault(Annotation);

    private static JsonObject PatchOf(string? mark)
    {
        var patch = new JsonObject();
        patch.Metadata().ObjectOrNew("annotations")[Annotation] = mark;
        patch.ObjectOrNew("spec")["persistentVolumeReclaimPolicy"] = mark is null ? "Delete" : "Retain";
        return patch;
    }

    private async Task BindAsync(PersistentVolume volume, string team, string name)
    {
        var spec = new ClaimSpec
        {
            AccessModes = volume.Spec.AccessModes,
            StorageClassName = volume.Spec.StorageClassName,
            Resources = new() { Requests = volume.Spec.Capacity },
        };
        var document = PreviousClaim.DocumentOf(name, new PersistentVolumeClaim { Spec = spec }, volume.Metadata.Name);
        document.Metadata().ObjectOrNew("annotations")[Annotation] = "true";
        PersistentVolumeClaim kept;
        try
        {
            kept = await client.FindAsync<PersistentVolumeClaim>(team, name, stop)
                ?? await client.CreateAsync<PersistentVolumeClaim>(team, document, stop);
        }
        catch (ApiException rejection) when (rejection.Status.Code is 400 or 403 or 422)
        {
            // Without room in a quota, the volume stays without a claim.
            return;
        }

        if (kept.Spec.VolumeName != volume.Metadata.Name) return;
        var patch = PatchOf(null);
        patch.ObjectOrNew("spec").Restore("claimRef", VolumeDocument.BindPatch(volume, kept).Object("spec")!);
        await PatchUnchangedAsync(volume, patch);
    }

    private async Task AnnotateAsync(PersistentVolumeClaim claim, string? value)
    {
        if (claim.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.BackupUnsafe) == value) return;
        var patch = new JsonObject();
        patch.Metadata().ObjectOrNew("annotations")[LocalVolumeAnnotations.BackupUnsafe] = value;
        await client.MergePatchAsync(claim.ToKey(), patch, stop).OrNullIfNotFound();
    }

    // The volume comes from a cache, so a write that has lost a race is left to the next round.
    private async Task<bool> PatchUnchangedAsync(PersistentVolume volume, JsonObject patch)
    {
        patch.Metadata()["resourceVersion"] = $"{volume.Metadata.ResourceVersion}";
        try
        {
            await client.MergePatchAsync(volume.ToKey(), patch, stop);
            return true;
        }
        catch (ApiException race) when (race.IsConflict || race.IsNotFound)
        {
            return false;
        }
    }
}
