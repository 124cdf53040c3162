using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Controllers.PersistentVolumes;

namespace ControlPlane.Backups.Volumes;

/// <summary>Gives a volume that a restore has replaced to its <see cref="PreviousClaim"/> (ADR 200).</summary>
internal sealed class PreviousVolumes(IResourceClient client, CancellationToken stop)
{
    public enum Outcome
    {
        Kept,
        Rejected,

        /// <summary>The claim of an earlier restore is still being deleted.</summary>
        Waiting,
    }

    /// <summary>It outlasts its retention while the claim's pods have not started on the new data.</summary>
    public static bool IsExpired(PersistentVolumeClaim previous, IEnumerable<Pod> podsOfClaim, DateTimeOffset now) =>
        (now - PreviousClaim.KeptSince(previous)).TotalDays > PreviousClaim.RetentionDays
        && podsOfClaim.All(pod => pod.IsReady);

    /// <summary>Idempotent. The agent keeps the volume of an earlier restore's claim.</summary>
    public async Task<Outcome> KeepAsync(PersistentVolumeClaim claim, PersistentVolume replaced)
    {
        var team = claim.Metadata.Namespace;
        var name = PreviousClaim.NameOf(claim.Metadata.Name);
        var previous = await client.FindAsync<PersistentVolumeClaim>(team, name, stop);
        if (previous is not null && !PreviousClaim.IsOf(previous, claim)) return Outcome.Rejected;
        if (previous is not null && previous.Spec.VolumeName != replaced.Metadata.Name)
        {
            await client.DeleteIfExistsAsync(previous, stop);
            return Outcome.Waiting;
        }

        var document = PreviousClaim.DocumentOf(claim, replaced.Metadata.Name);
        return await TryBindAsync(team, document, replaced) ? Outcome.Kept : Outcome.Rejected;
    }

    private async Task<bool> TryBindAsync(string? team, JsonObject document, PersistentVolume volume)
    {
        try
        {
            var kept = await client.FindAsync<PersistentVolumeClaim>(team, document.Text("metadata", "name"), stop)
                ?? await client.CreateAsync<PersistentVolumeClaim>(team, document, stop);
            if (kept.Spec.VolumeName != volume.Metadata.Name) return false;
            await client.MergePatchAsync(volume.ToKey(), VolumeDocument.BindPatch(volume, kept), stop);
            return true;
        }
        catch (ApiException rejection) when (rejection.Status.Code is 400 or 403 or 422)
        {
            return false;
        }
    }
}
