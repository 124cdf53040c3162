using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Controllers.PersistentVolumes;

namespace ControlPlane.Backups.Volumes;

/// <summary>A restore from <c>NAME.previous</c>, which swaps that data with the current one.</summary>
/// <param name="Volume">The one that was copied, and so need not be kept.</param>
/// <param name="IsRedo">Whether it takes back an undo.</param>
internal sealed record RestoreUndo(string Volume, bool IsRedo)
{
    /// <summary>Returns null for any string but one of <see cref="ToString"/>.</summary>
    public static RestoreUndo? Parse(string text) =>
        text.Split(' ') is [var kind, var volume] ? new(volume, kind == "redo") : null;

    public override string ToString() => $"{(IsRedo ? "redo" : "undo")} {Volume}";
}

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

    /// <summary>Idempotent. Each volume is bound to a claim at every moment.</summary>
    public async Task<Outcome> KeepAsync(
        PersistentVolumeClaim claim, PersistentVolume replaced, RestoreUndo? undo = null)
    {
        var team = claim.Metadata.Namespace;
        var name = PreviousClaim.NameOf(claim.Metadata.Name);
        var previous = await client.FindAsync<PersistentVolumeClaim>(team, name, stop);
        if (previous is not null && !PreviousClaim.IsOf(previous, claim)) return Outcome.Rejected;
        if (previous is not null && previous.Spec.VolumeName != replaced.Metadata.Name)
        {
            if (previous.Spec.VolumeName != undo?.Volume && !await TryVacateAsync(claim, previous))
            {
                return Outcome.Rejected;
            }

            await client.DeleteIfExistsAsync(previous, stop);
            return Outcome.Waiting;
        }

        var document = PreviousClaim.DocumentOf(claim, replaced.Metadata.Name);
        if (undo is { IsRedo: false }) document["metadata"]!["annotations"]![PreviousClaim.UndoneAnnotation] = "true";
        return await TryBindAsync(team, document, replaced) ? Outcome.Kept : Outcome.Rejected;
    }

    /// <summary>Moves the volume of <c>NAME.previous</c> to a claim of its own, if there is room.</summary>
    /// <returns>Whether <c>NAME.previous</c> may be deleted.</returns>
    private async Task<bool> TryVacateAsync(PersistentVolumeClaim claim, PersistentVolumeClaim previous)
    {
        var team = claim.Metadata.Namespace;
        if (previous.Metadata.IsBeingDeleted || previous.Spec.VolumeName is not [_, ..] name) return true;
        var volume = await client.FindAsync<PersistentVolume>(null, name, stop);
        if (volume is null || volume.Metadata.IsBeingDeleted) return true;

        // Whoever can create claims can give this one the name of any volume.
        var holder = volume.Spec.ClaimRef;
        if (holder?.Namespace != team || holder?.Name != previous.Metadata.Name) return true;
        var document = PreviousClaim.EarlierDocumentOf(claim, previous);
        var isLost = volume.LocalNode is { } node && await client.FindAsync<Node>(null, node, stop) is null;
        if (isLost || await TryBindAsync(team, document, volume)) return true;

        // A marked volume is kept while there is room, since its host may have returned with its disk. Most likely
        // it is empty, so it never counts as the oldest copy.
        if (volume.IsHostLost) return true;
        var volumes = await client.ListAsync<PersistentVolume>(ListQuery.All, stop);
        var marked = volumes.FindAll(one => one.IsHostLost);
        var claims = await client.ListAsync<PersistentVolumeClaim>(new(team), stop);
        var withData = claims.Where(one => !marked.Exists(lost => lost.Metadata.Name == one.Spec.VolumeName));
        return !PreviousClaim.IsOldest(previous, claim, withData);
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
