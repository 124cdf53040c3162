using System.Text.Json.Nodes;
using ControlPlane.Api.Clients;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Resources;
using ControlPlane.Apps.Engines;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Locking;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Versions;
using ControlPlane.Client;
using ControlPlane.Platform;

namespace ControlPlane.Apps.Databases;

/// <summary>The steps that change a replicated PostgreSQL, under the app's lock. Each can be repeated.</summary>
internal sealed record MemberGroup(
    ReleaseContext Context, ReleaseLock Held, MemberObjects Objects, CancellationToken Stop)
{
    // A pod that takes longer is on a node that does not respond.
    private static readonly TimeSpan StopTime = TimeSpan.FromSeconds(20);

    public AppStore Store => Context.Store;

    public PatroniState State => new(Store, Objects, Stop);

    public IPodTools Tools => Context.Tools
        ?? throw new UserException("postgres has an unfinished change of its members; run `controlplane deploy`");

    public ResourceKey ClaimKeyOf(string member) =>
        Store.KeyOf(PersistentVolumeClaim.Resource, Objects.ClaimOf(member));

    public async Task<JsonObject?> FindSetAsync(string member) =>
        (await Store.FindOwnAsync(SetKeyOf(member), Stop))?.ToDocument();

    public Task<Pod?> FindPodAsync(string member) =>
        Store.Client.FindAsync<Pod>(Store.Namespace, Objects.PodOf(member), Stop);

    public async Task<bool> IsReadyAsync(string member) =>
        await FindPodAsync(member) is { IsReady: true, IsAlive: true };

    public async Task<string?> FindPrimaryAsync() =>
        await DatabaseFollower.FindServingAsync(Store, DatabaseEngine.Postgres, Stop) is { } pod
            ? DatabaseMembers.MemberOf(pod.Metadata) : null;

    public async Task<string> WaitForPrimaryAsync() =>
        DatabaseMembers.MemberOf((await FollowerOf(DatabaseMembers.First).WaitForPrimaryAsync(Stop)).Metadata)!;

    /// <summary>Asks the member itself and the lock, since a label can be out of date.</summary>
    public async Task<bool> HasAllRowsAsync(string member) => await IsReadyAsync(member)
        && await TryRunAsync(member, DatabaseMemberScripts.IsPrimary)
        && await State.FindLeaderAsync() == Objects.PodOf(member);

    public async Task<bool> TryRunAsync(string member, string script, params string[] arguments)
    {
        var command = DatabaseEngine.CommandOf(script, arguments);
        var running = Tools.ExecAsync(Objects.PodOf(member), DatabaseEngine.Postgres.Name, command, Stop);
        if (await UntilAsync(() => Task.FromResult(running.IsCompleted), Context.Timeout)) return await running == 0;
        throw new UserException($"pod/{Objects.PodOf(member)} does not respond; see `controlplane app status`");
    }

    /// <summary>Makes the first member the primary, because a single instance and a restore use its claim.</summary>
    public async Task SwitchToFirstAsync()
    {
        const string First = DatabaseMembers.First;
        var primary = await WaitForPrimaryAsync();
        if (primary == First) return;
        await RequireReadyAsync(First);
        Context.Out.WriteLine($"postgres: switching over from member {primary} to {First}");
        if (await TryRunAsync(primary, DatabaseMemberScripts.Switchover, Objects.PodOf(First))
            && await UntilAsync(async () => await FindPrimaryAsync() == First, Context.Timeout)) return;
        throw new UserException($"member {First} has not become the primary; see `controlplane app logs postgres`");
    }

    public async Task RequireReadyAsync(string member)
    {
        if (await IsReadyAsync(member)) return;
        throw new UserException($"this needs member {member} of postgres, which is not ready. Bring its node back, "
            + $"or if its data is lost for good, run: {Objects.RebuildCommandOf(member)}");
    }

    public Task RollOutAsync(string member, Func<JsonObject?, JsonObject> change) =>
        new DatabaseRollout(Context, Held).RunAsync(DatabaseEngine.Postgres, change, Stop, Objects.SetOf(member));

    /// <summary>Changes one member at a time: first those that are down anyway, and last the primary.</summary>
    public async Task RollOutAllAsync(Func<JsonObject?, JsonObject> change)
    {
        var primary = await FindPrimaryAsync();
        var due = new List<(string Member, bool IsReady)>();
        foreach (var member in DatabaseMembers.All)
        {
            if (await FindSetAsync(member) is not { } set) continue;
            var wanted = change(set.DeepClone().AsObject());
            if (!JsonNode.DeepEquals(set["spec"], wanted["spec"])) due.Add((member, await IsReadyAsync(member)));
        }

        foreach (var (member, isReady) in due.OrderBy(one => one.IsReady).ThenBy(one => one.Member == primary))
        {
            if (!isReady && await FindPrimaryAsync() is null)
            {
                // An election needs several members, so none could become ready alone.
                await Store.WriteAsync(SetKeyOf(member), change, Stop);
                await DeletePodAsync(member);
                continue;
            }

            foreach (var other in DatabaseMembers.All.Where(_ => isReady)) await RequireReadyAsync(other);
            await RollOutAsync(member, change);
        }

        await WaitForPrimaryAsync();
    }

    /// <summary>Creates the missing members, and by default waits until they stream.</summary>
    public async Task AddStandbysAsync(bool waitsForCopies = true)
    {
        await SelectAsync(DatabaseMembers.Primary);
        await State.SetSeedAsync(null);
        await CreateClaimsAsync();
        foreach (var member in DatabaseMembers.All) await ScaleAsync(member, 1);
        var first = (await Store.Client.GetAsync(SetKeyOf(DatabaseMembers.First), Stop)).ToDocument();
        var added = new List<string>();
        foreach (var member in DatabaseMembers.Added)
        {
            if (await FindSetAsync(member) is not null) continue;
            await Store.CreateAsync(StatefulSet.Resource, MemberTemplate.CopyFor(member, first, Objects), Stop);
            added.Add(member);
        }

        if (!waitsForCopies) return;
        foreach (var member in added) await WaitForCopyAsync(member);
    }

    public async Task WaitForCopyAsync(string member)
    {
        Context.Out.WriteLine($"postgres: copying the data to member {member}");
        if (!await UntilAsync(async () => await FindPodAsync(member) is { IsBound: true }, StopTime * 2))
        {
            var reason = ProcessFollower.WaitingReasonOf(await FindPodAsync(member), "") ?? "it has no pod";
            throw new UserException($"member {member} of postgres starts once it has a node of its own; {reason}",
                $"If its volume is on a lost node, run: {Objects.RebuildCommandOf(member)}");
        }

        await FollowerOf(member).WaitAsync(Stop);
    }

    public async Task CreateClaimsAsync()
    {
        var model = (await Store.Client.GetAsync(ClaimKeyOf(DatabaseMembers.First), Stop)).ToDocument();
        foreach (var member in DatabaseMembers.Added)
        {
            var claim = (await Store.FindOwnAsync(ClaimKeyOf(member), Stop))?.As<PersistentVolumeClaim>();
            if (claim is { Metadata.IsBeingDeleted: false }) continue;
            if (claim is not null) await DeleteDataAsync(member);
            await Store.CreateAsync(PersistentVolumeClaim.Resource, Objects.NewClaim(member, model), Stop);
        }
    }

    /// <summary>Keeps their claims. Afterward, no write is acknowledged.</summary>
    public async Task StopStandbysAsync()
    {
        foreach (var member in DatabaseMembers.Added) await Store.DeleteAsync(SetKeyOf(member), Stop);
        foreach (var member in DatabaseMembers.Added) await DeletePodAsync(member);
    }

    /// <summary>The caller must have made sure that another volume has all rows.</summary>
    public async Task DeleteDataAsync(string member)
    {
        var key = ClaimKeyOf(member);
        if (await Store.FindOwnAsync(key, Stop) is null) return;
        await Store.DeleteAsync(key, Stop);
        await DeletePodAsync(member);
        if (await UntilAsync(async () => await Store.Client.FindAsync(key, Stop) is null, Context.Timeout)) return;
        throw new UserException($"claim {key.Name} is still in use; try again once it is gone");
    }

    /// <summary>Does nothing if the member has no StatefulSet.</summary>
    public Task ScaleAsync(string member, int count)
    {
        var patch = new JsonObject { ["spec"] = new JsonObject { ["replicas"] = count } };
        return Store.Client.MergePatchAsync(SetKeyOf(member), patch, Stop).OrNullIfNotFound();
    }

    /// <param name="role">Null for a single instance.</param>
    public Task SelectAsync(string? role)
    {
        var patch = new JsonObject();
        patch.ObjectOrNew("spec").ObjectOrNew("selector")[DatabaseMembers.RoleLabel] = role;
        return Store.Client.MergePatchAsync(Store.KeyOf(Service.Resource, Objects.Name), patch, Stop);
    }

    /// <summary>Renews the lock while it waits.</summary>
    public Task<bool> UntilAsync(Func<Task<bool>> condition, TimeSpan timeout) => Poll.UntilAsync(async () =>
    {
        await Held.KeepAsync(Stop);
        return await condition();
    }, ProcessFollower.PollInterval * 2, timeout, TimeProvider.System, Stop);

    /// <summary>Renews the lock until the task has ended, in whatever way.</summary>
    public Task KeepLockDuringAsync(Task task) =>
        UntilAsync(() => Task.FromResult(task.IsCompleted), Timeout.InfiniteTimeSpan);

    public ResourceKey SetKeyOf(string member) => Store.KeyOf(StatefulSet.Resource, Objects.SetOf(member));

    public DatabaseFollower FollowerOf(string member) =>
        new(Context, DatabaseEngine.Postgres, Held.KeepAsync, Objects.SetOf(member));

    /// <summary>Also on a lost node: the pod's token ends with it, so its Patroni can no longer take part.</summary>
    public async Task DeletePodAsync(string member)
    {
        if (await FindPodAsync(member) is not { } pod) return;
        var uid = pod.Metadata.Uid;
        await Store.Client.DeleteIfExistsAsync(pod, Stop);
        if (await UntilAsync(async () => (await FindPodAsync(member))?.Metadata.Uid != uid, StopTime)) return;
        await Store.Client.DeleteIfExistsAsync(pod.ToKey(), new DeleteQuery(GracePeriodSeconds: 0, Uid: uid), Stop);
    }
}
