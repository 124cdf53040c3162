using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Apps.Engines;
using ControlPlane.Apps.Versions;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Databases;

/// <summary>Brings PostgreSQL to one or three members, also from where an interrupted command has left it.</summary>
internal sealed class MemberProvisioner(MemberGroup group, AppDatabase database)
{
    private const string First = DatabaseMembers.First;

    /// <param name="image">From <see cref="MemberPreflight"/>.</param>
    public async Task RunThreeAsync(string image)
    {
        if (!MemberTemplate.IsMember(await group.FindSetAsync(First))) await PrepareAsync(Changed);
        await new MemberRecovery(group).ResumeAsync(Changed);
        await group.RollOutAllAsync(Changed);
        await ConfigureAsync();
        foreach (var member in DatabaseMembers.All)
        {
            if (await group.IsReadyAsync(member)) continue;
            group.Context.Error.WriteLine($"warning: member {member} of postgres is not ready; see "
                + "`controlplane app status`");
        }

        JsonObject Changed(JsonObject? stored)
        {
            var keepsImage = MemberTemplate.IsMember(stored) && database.HasImage(stored!);
            var set = database.StatefulSetOf(stored);
            if (!keepsImage) MemberTemplate.ContainerOf(set)["image"] = image;
            return set;
        }
    }

    public async Task RunOneAsync()
    {
        if (MemberTemplate.IsMember(await group.FindSetAsync(First))) await ShrinkAsync();
        else if (await group.State.FindSharedHistoryAsync() is not null)
        {
            throw new UserException($"statefulset/{database.Name} was deleted or replaced, and other members may have "
                + "newer data; first deploy with databases.postgres.replicas: 3");
        }
        else await group.RollOutAsync(First, database.StatefulSetOf);
        await DeleteLeftoversAsync();
    }

    private async Task PrepareAsync(Func<JsonObject?, JsonObject> change)
    {
        // Someone has deleted the StatefulSet. Its data may be behind, so it must not start a new history.
        if (await group.State.FindSharedHistoryAsync() is { } history)
        {
            await group.Store.WriteAsync(
                group.SetKeyOf(First), set => MemberTemplate.ToFirst(change(set), group.Objects, history), group.Stop);
            return;
        }

        try
        {
            await group.CreateClaimsAsync();
        }
        catch (ApiException rejected) when (rejected.Status.Code == 403)
        {
            await DeleteLeftoversAsync();
            throw new UserException($"databases.postgres.replicas: 3 needs three claims; {rejected.Message}");
        }

        await group.State.GrantAsync(isDryRun: false);
        await group.State.ResetAsync(PatroniState.NewToken());
    }

    private async Task ShrinkAsync()
    {
        var recovery = new MemberRecovery(group);
        await recovery.SettleRestoreAsync();
        if (await new ReplacedData(group).IsAnyKeptAsync())
        {
            // Settling a restore has stopped the standbys, which writes need.
            await recovery.ResumeAsync(set => set!, waitsForCopies: false);
            throw ReplacedData.Refusal("a standby", "delete all that the restore has replaced: controlplane app db "
                + $"undo postgres restore --discard -a {group.Objects.App} -n {group.Objects.Namespace}");
        }

        if (await group.State.FindSeedAsync() is null)
        {
            await group.SwitchToFirstAsync();
            await RequireAllRowsAsync();
            await group.StopStandbysAsync();

            // A failover may have come in between.
            await RequireAllRowsAsync();
            await group.State.SetSeedAsync(MemberTemplate.HistoryOf((await group.FindSetAsync(First))!));
        }

        // New settings follow in a second rollout, whose failure then returns to a database that accepts writes.
        await group.SelectAsync(role: null);
        await recovery.ReplaceFirstAsync(set => MemberTemplate.ToSingle(set, group.Objects));
        await group.FollowerOf(First).WaitAsync(group.Stop);
        await group.RollOutAsync(First, database.StatefulSetOf);
        group.Context.Out.WriteLine("postgres: is a single instance now");
    }

    private async Task RequireAllRowsAsync()
    {
        if (await group.UntilAsync(() => group.HasAllRowsAsync(First), TimeSpan.FromSeconds(10))) return;
        await group.AddStandbysAsync();
        throw new UserException($"postgres keeps its three members, because {First} is not the primary; try again");
    }

    private async Task DeleteLeftoversAsync()
    {
        foreach (var member in DatabaseMembers.Added) await group.DeleteDataAsync(member);
        await group.State.DeleteAsync();
    }

    private async Task ConfigureAsync()
    {
        var extra = string.Join(' ', database.Extra.Select(name => $"app_{name}"));
        var extensions = string.Join(' ', database.Settings.Extensions);

        // The dashboard has no tools, and never changes these settings.
        if (extra + extensions == "" || group.Context.Tools is null) return;
        var primary = await group.WaitForPrimaryAsync();
        await group.UntilAsync(() => group.HasAllRowsAsync(primary), TimeSpan.FromSeconds(10));
        if (await group.TryRunAsync(primary, DatabaseMemberScripts.Configure, extra, extensions)) return;
        throw new UserException("postgres failed: cannot create its `extensions` or `extra`; correct them, and deploy");
    }
}
