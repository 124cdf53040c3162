using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Apps.Engines;
using ControlPlane.Apps.Versions;
using ControlPlane.Client;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Databases;

/// <summary>Replaces the data of one member, or of all, and finishes what an interrupted command has begun.</summary>
internal sealed class MemberRecovery(MemberGroup group)
{
    private const string First = DatabaseMembers.First;

    private readonly MemberObjects _objects = group.Objects;
    private readonly CancellationToken _stop = group.Stop;
    private readonly ReplacedData _replaced = new(group);

    /// <summary>Gives a member an empty volume on any free node, and copies the primary's data to it.</summary>
    /// <param name="discardsReplaced">Whether the member's data from before a restore may go too.</param>
    /// <param name="confirm">Called before anything changes.</param>
    public async Task RebuildAsync(string member, bool discardsReplaced, Func<Task> confirm)
    {
        // The next command would take a new volume for the restored one, and copy it over the primary's data.
        if (member == First && await group.State.FindRestoreAsync() is not null)
        {
            throw new UserException("nothing was deleted: postgres has an unfinished restore; first run "
                + "`controlplane app db restart postgres`");
        }

        await RequireOtherPrimaryAsync(member);
        if (!discardsReplaced) await RequireNoReplacedDataAsync(member);
        var asking = Task.Run(confirm, _stop);
        await group.KeepLockDuringAsync(asking);
        await asking;
        var claim = await NewClaimAsync(member, await RequireOtherPrimaryAsync(member));

        // The member is stopped first, so that it cannot be promoted between the last check and the deletion.
        await group.ScaleAsync(member, 0);
        try
        {
            await group.DeletePodAsync(member);
            await RequireOtherPrimaryAsync(member);
            await group.DeleteDataAsync(member);
            await group.Store.CreateAsync(PersistentVolumeClaim.Resource, claim, _stop);
        }
        finally
        {
            await group.ScaleAsync(member, 1);
        }

        await group.WaitForCopyAsync(member);
    }

    /// <param name="replace">Replaces the volume of the first member's claim.</param>
    public async Task RestoreAsync(Func<Task> replace)
    {
        await SettleRestoreAsync();
        if (await group.FindPrimaryAsync() is not null) await group.SwitchToFirstAsync();
        var hasAllRows = await SuspendFailoversAsync();
        var replacing = replace();
        await group.KeepLockDuringAsync(replacing);
        await SettleRestoreAsync(hasAllRows);
        await replacing;

        // The volume of a standby that has kept its claim may be lost.
        var areNew = !await _replaced.IsAnyKeptAsync();
        await ResumeAsync(set => set!, waitsForCopies: areNew);
        if (areNew) return;
        var rebuild = _objects.RebuildCommandOf("MEMBER --discard");
        group.Context.Error.WriteLine("warning: writes wait until member b or c has copied the data; see `controlplane "
            + $"app status`. For each whose node or disk is lost, run: {rebuild}");
    }

    /// <summary>Starts the first member of a new history, if one is due, and then any missing standby.</summary>
    /// <param name="change">Applied to a first member that starts a history.</param>
    public async Task ResumeAsync(Func<JsonObject?, JsonObject> change, bool waitsForCopies = true)
    {
        await SettleRestoreAsync();
        if (await group.State.FindSeedAsync() is { } history)
        {
            await group.ScaleAsync(First, 1);
            await group.RollOutAsync(First, set => MemberTemplate.ToFirst(change(set), _objects, history));
            await group.WaitForPrimaryAsync();
        }

        await group.AddStandbysAsync(waitsForCopies);
    }

    /// <summary>Resumes failovers if a restore has failed, and ends the former history if it has succeeded.</summary>
    /// <param name="hasAllRows">Whether the first member was the primary. Otherwise the others keep their data.</param>
    public async Task SettleRestoreAsync(bool hasAllRows = false)
    {
        await group.State.CreateMissingAsync();
        if (await group.State.FindRestoreAsync() is not { } before) return;
        var restores = await group.Store.Client.ListAsync<VolumeRestore>(new(_objects.Namespace), _stop);
        if (restores.Find(one => one.Spec.Claim == _objects.Claim && one.Status.CompletionTime is null) is { } running)
        {
            throw new UserException($"volumerestore/{running.Metadata.Name} is still running; once it has ended, or "
                + "you have deleted it, run `controlplane app db restart postgres`");
        }

        if (await VolumeAsync() == before)
        {
            await group.State.SetRestoreAsync(null);
            return;
        }

        await group.StopStandbysAsync();
        var leader = await group.State.FindLeaderAsync();
        var areRedundant = hasAllRows && (leader is null || leader == _objects.PodOf(First));
        foreach (var member in DatabaseMembers.Added)
        {
            if (!areRedundant) await _replaced.KeepAsync(member);
            else if (!await _replaced.IsKeptAsync(member)) await group.DeleteDataAsync(member);
        }

        // No Patroni may write to the ConfigMaps during the reset.
        var history = PatroniState.NewToken();
        await group.ScaleAsync(First, 0);
        await group.DeletePodAsync(First);
        await group.State.ResetAsync(history);
        await ReplaceFirstAsync(set => MemberTemplate.ToFirst(set, _objects, history));
    }

    /// <summary>Changes the first member for good: its former template would not work on the data.</summary>
    public Task ReplaceFirstAsync(Func<JsonObject, JsonObject> change) =>
        group.Store.WriteAsync(group.SetKeyOf(First), stored =>
        {
            var set = change(stored ?? throw ApiErrors.NotFound(StatefulSet.Resource, _objects.Name));
            set["spec"]!["replicas"] = 1;
            return set;
        }, _stop);

    /// <summary>Without failovers, the volume that a restore keeps has every row up to the primary's stop.</summary>
    /// <returns>Whether the first member is the primary.</returns>
    private async Task<bool> SuspendFailoversAsync()
    {
        await group.State.SetRestoreAsync(await VolumeAsync());
        try
        {
            return await group.HasAllRowsAsync(First);
        }
        catch (Exception failure) when (failure is UserException or ApiException)
        {
            // The primary's host may just have died.
            await group.State.SetRestoreAsync(null);
            throw;
        }
    }

    private async Task<string> VolumeAsync() =>
        (await group.Store.Client.GetAsync(group.ClaimKeyOf(First), _stop)).ToDocument().Text("spec", "volumeName");

    private async Task RequireNoReplacedDataAsync(string member)
    {
        var previous = group.Store.KeyOf(PersistentVolumeClaim.Resource, PreviousClaim.NameOf(_objects.Claim));
        var isKept = member == First ? await group.Store.Client.FindAsync(previous, _stop) is not null
            : await _replaced.IsKeptAsync(member);
        if (isKept) throw ReplacedData.Refusal($"member {member}", "add --discard");
    }

    private async Task<string> RequireOtherPrimaryAsync(string member)
    {
        var primary = await group.FindPrimaryAsync();
        if (primary == member)
        {
            throw new UserException($"member {member} is the primary, so nothing was deleted; to switch over, run: "
                + $"kubectl delete pod -n {_objects.Namespace} {_objects.PodOf(member)}");
        }

        if (primary is not null && await group.HasAllRowsAsync(primary)) return primary;
        throw new UserException($"nothing was deleted: postgres has no primary, so member {member} may have the only "
            + "copy of some rows. Bring a node back, or run `controlplane app db restore postgres --time latest`");
    }

    private async Task<JsonObject> NewClaimAsync(string member, string primary)
    {
        var model = await group.Store.Client.GetAsync(group.ClaimKeyOf(primary), _stop);
        var claim = _objects.NewClaim(member, model.ToDocument());
        if (member != First) return claim;

        // An interrupted rebuild may have deleted the claim that had the schedule.
        var old = (await group.Store.FindOwnAsync(group.ClaimKeyOf(First), _stop))?.ToDocument();
        var release = (await group.Store.ReleasesAsync(_stop)).LastOrDefault();
        var schedule = old.TextOrNull("metadata", "annotations", LocalVolumeAnnotations.BackupSchedule)
            ?? AppDatabase.Find(release?.Version, DatabaseEngine.Postgres)?.Settings.BackupSchedule;
        if (schedule is not null) claim["metadata"]!["annotations"]![LocalVolumeAnnotations.BackupSchedule] = schedule;
        claim["metadata"]!["labels"]![AppLabels.DatabaseVersion] = _objects.Claim.Split('-')[^1];
        return claim;
    }
}
