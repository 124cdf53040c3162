using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Apps.Engines;
using ControlPlane.Client;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Databases;

/// <summary>
/// Protects the data that the standbys set aside in a restore without a primary, which may have the only copy of some
/// rows. The record is on the claim, so that it also protects a member that is down.
/// </summary>
internal sealed class ReplacedData(MemberGroup group)
{
    private static readonly TimeSpan Retention = PreviousClaim.RetentionDays * TimeSpan.FromDays(1);

    private static DateTimeOffset Now => TimeProvider.System.GetUtcNow();

    public Task KeepAsync(string member) => RecordAsync(member, Timestamps.Format(Now + Retention));

    public async Task<bool> IsKeptAsync(string member)
    {
        var claim = (await group.Store.FindOwnAsync(group.ClaimKeyOf(member), group.Stop))?.ToDocument();
        var until = claim.Text("metadata", "annotations", DatabaseAnnotations.KeptUntil);
        return Timestamps.TryParse(until, out var end) && end > Now;
    }

    public async Task<bool> IsAnyKeptAsync()
    {
        foreach (var member in DatabaseMembers.Added)
        {
            if (await IsKeptAsync(member)) return true;
        }

        return false;
    }

    /// <param name="remedy">How to delete the data on purpose.</param>
    public static UserException Refusal(string holder, string remedy) =>
        new($"nothing was deleted: {holder} keeps data from before a restore, which may have the only copy of some "
            + $"rows. If that is lost or no longer needed, {remedy}");

    /// <summary>A member that is down frees the space only when the data expires.</summary>
    public async Task DiscardAsync()
    {
        foreach (var member in DatabaseMembers.Added)
        {
            // A member whose volume is full runs, but is not ready.
            var isRunning = await group.FindPodAsync(member) is { IsAlive: true, Status.Phase: PodPhase.Running };
            if (isRunning) await DeleteFilesAsync(member);
            await RecordAsync(member, until: null);
        }
    }

    private async Task DeleteFilesAsync(string member)
    {
        string? problem;
        try
        {
            problem = await group.TryRunAsync(member, DatabaseMemberScripts.Discard) ? null : "the deletion failed";
        }
        catch (Exception failure) when (failure is UserException or ApiException)
        {
            problem = failure.Message;
        }

        if (problem is null) return;
        group.Context.Error.WriteLine($"warning: member {member} has not freed the space: {problem}");
    }

    private async Task RecordAsync(string member, string? until)
    {
        var patch = new JsonObject();
        patch.Metadata().ObjectOrNew("annotations")[DatabaseAnnotations.KeptUntil] = until;
        await group.Store.Client.MergePatchAsync(group.ClaimKeyOf(member), patch, group.Stop).OrNullIfNotFound();
    }
}
