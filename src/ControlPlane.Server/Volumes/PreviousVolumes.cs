using ControlPlane.Api.Clients;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Client;
using ControlPlane.Controllers.PersistentVolumes;

namespace ControlPlane.Server.Volumes;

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
        (now - previous.Metadata.CreationTimestamp).TotalDays > PreviousClaim.RetentionDays
        && podsOfClaim.All(pod => pod.IsReady);

    /// <summary>Idempotent. The volume is bound to one of the two claims at every moment.</summary>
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

        try
        {
            var document = PreviousClaim.DocumentOf(claim, replaced.Metadata.Name);
            previous ??= await client.CreateAsync<PersistentVolumeClaim>(team, document, stop);
        }
        catch (ApiException rejection) when (rejection.Status.Code is 400 or 403 or 422)
        {
            return Outcome.Rejected;
        }

        await client.MergePatchAsync(replaced.ToKey(), VolumeDocument.BindPatch(replaced, previous), stop);
        return Outcome.Kept;
    }
}
