using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Objects;
using ControlPlane.Databases.Planning;

namespace ControlPlane.Databases.Running;

/// <summary>What the leader knows beyond the API's objects.</summary>
/// <param name="ClusterId">Changes when the cluster is restored from a backup.</param>
/// <param name="UnarchivedClaims">Those whose newest commits cannot be recovered, as NAMESPACE/NAME.</param>
internal sealed record LeaderState(string ClusterId, IReadOnlyCollection<string> UnarchivedClaims);

/// <summary>Takes one step for a DatabaseServer, and stores its status. It keeps nothing between calls.</summary>
internal sealed class DatabaseServerSync(
    IResourceClient client, DatabaseRunner runner, LeaderState leader, Action<PlanStep.Event> record)
{
    // Changes of the objects come as events. These intervals serve timeouts, and ConfigMaps, which have no handler.
    private static readonly TimeSpan BusyInterval = TimeSpan.FromSeconds(2), IdleInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan SweepInterval = TimeSpan.FromMinutes(10);

    // No event tells that a pod of another workload is gone.
    private static readonly TimeSpan ReaderInterval = TimeSpan.FromSeconds(10);

    /// <param name="name">Valid for a DatabaseServer, which need not exist.</param>
    /// <returns>The delay before the next call, or null if only a change needs one.</returns>
    public async Task<TimeSpan?> StepAsync(string @namespace, string name, CancellationToken stop)
    {
        var stored = await client.FindAsync(new ResourceKey(DatabaseServer.Resource, @namespace, name), stop);
        var server = stored?.As<DatabaseServer>();
        var stem = DatabaseSyntax.StemOf(name);
        var spec = server?.Spec ?? new DatabaseServerSpec { Engine = name[(stem.Length + 1)..] };
        var operation = server?.Status.Operation
            ?? DatabasePlanner.Begin(new() { Action = DatabaseAction.Repair }, DatabaseRunner.NewToken(16));
        var declared = new DatabaseObjects(stem, @namespace, DatabaseWorld.TargetOf(spec, operation.Request));
        var world = await runner.ReadAsync(declared, operation, server, stop);
        if (server is { Metadata.IsBeingDeleted: true })
        {
            return await RunAsync(world, ServerSteps.Release(world, stored!.ToDocument(), leader.ClusterId), stop);
        }

        // Read last, so that no write of the lock's holder is taken for damage.
        if (await IsClientActingAsync(world.Declared, stop)) return BusyInterval;
        if (stored is not null) return await AdvanceAsync(world, stored, stop);
        var isRetired = world.Claims.Any(claim => claim.Annotation(DatabaseAnnotations.DeleteAfter) is not null);
        if (!isRetired) return null;
        var sweep = ServerSteps.Sweep(world, leader.ClusterId, await IsInUseAsync(world.Declared, stop));
        return await RunAsync(world, sweep, stop) ?? SweepInterval;
    }

    private async Task<bool> IsInUseAsync(DatabaseObjects database, CancellationToken stop)
    {
        var prefix = Encoding.UTF8.GetBytes($"\"{database.App}.{database.Engine.Name}-");
        var sets = await client.ListAsync(StatefulSet.Resource, new(database.Namespace), stop);
        var pods = await client.ListAsync(Pod.Resource, new(database.Namespace), stop);
        return sets.Items.Concat(pods.Items).Any(item => item.Content.Span.IndexOf(prefix) >= 0);
    }

    private async Task<TimeSpan?> AdvanceAsync(DatabaseWorld world, ResourceObject stored, CancellationToken stop)
    {
        var progress = new ServerProgress(world, leader.ClusterId);
        var status = progress.Begin();
        if (status is null && ServerSteps.IsDestroyed(world))
        {
            var unchanged = new DeleteQuery(Uid: stored.Uid, ResourceVersion: stored.ResourceVersion);
            await client.DeleteIfExistsAsync(stored.Key, unchanged, stop);
            return null;
        }

        // A step that these writes have made stale fails on its precondition, and is planned again.
        string? rejection = null;
        var neutral = world with { Operation = new() };
        foreach (var step in ServerSteps.Publish(world, stored.ToDocument()))
        {
            var outcome = await runner.RunAsync(neutral, step, stop);
            rejection ??= outcome.Operation.Failure;
        }

        var delay = TimeSpan.Zero;
        DatabaseOperation? ended = null;
        if (status is null && world.Server!.Status.Operation is null)
        {
            status = progress.Inspect();
            if (status.Operation is null) delay = RestOf(status, world);
        }
        else if (status is null)
        {
            var outcome = await runner.RunAsync(world, DatabasePlanner.Next(world), stop);
            if (outcome.IsWaiting) delay = BusyInterval;
            if (outcome.HasEnded) ended = outcome.Operation;
            status = ended is not null ? progress.End(ended)
                : world.Server!.Status with { Operation = outcome.Operation };
        }

        var isUnarchived = leader.UnarchivedClaims.Contains($"{stored.Namespace}/{world.Database.Claim}");
        status = progress.Describe(status, rejection, isUnarchived);
        var patch = ended is null ? null : ServerSteps.AdoptVersion(world);
        var current = patch is null ? stored : await TryPatchAsync(stored, patch, stop);
        if (current is null || !await TrySaveAsync(current, status, stop)) return TimeSpan.Zero;
        RecordEvents(stored, status, ended);
        return delay;
    }

    private static TimeSpan RestOf(DatabaseServerStatus status, DatabaseWorld world)
    {
        var staleCount = ReaderSteps.StalePodsOf(world).Count + ReaderSteps.StaleAppsOf(world).Count;
        var idle = staleCount > 0 ? ReaderInterval : IdleInterval;
        DateTimeOffset?[] times = [status.RetryTime, status.RepairTime, world.Now + idle];
        return times.Where(time => time > world.Now).Min()!.Value - world.Now;
    }

    /// <returns>Null if the object has changed. If a policy rejects the patch, the status names the remedy.</returns>
    private async Task<ResourceObject?> TryPatchAsync(ResourceObject stored, JsonObject patch, CancellationToken stop)
    {
        patch["metadata"] = new JsonObject { ["resourceVersion"] = $"{stored.ResourceVersion}" };
        try
        {
            return await client.MergePatchAsync(stored.Key, patch, stop);
        }
        catch (ApiException failure) when (failure.Status.Code is 400 or 403 or 404 or 409 or 422)
        {
            return failure.Status.Code is 404 or 409 ? null : stored;
        }
    }

    // Retries and repairs are recorded only when their result changes.
    private void RecordEvents(ResourceObject stored, DatabaseServerStatus status, DatabaseOperation? ended)
    {
        var before = stored.As<DatabaseServer>().Status;
        var isRetry = status is { Operation.Request.Action: DatabaseAction.Apply, SettingsFailure: not null };
        if (status.Operation is { Request.Action: not DatabaseAction.Repair } begun
            && begun.Id != before.Operation?.Id && !isRetry)
        {
            Record("Normal", "OperationStarted", $"{begun.Request.Action} has started");
        }

        if (ended is null) return;
        var isRepair = ended.Request.Action == DatabaseAction.Repair;
        var known = isRepair ? before.RepairFailure : before.SettingsFailure;
        if (ended.Failure is not null && (ended.Request.Token is not null || ended.Failure != known))
        {
            Record("Warning", "OperationFailed", $"{ended.Request.Action} has failed: {ended.Failure}");
        }
        else if (ended.Failure is null && !(isRepair && ended.Notes.IsEmpty))
        {
            var summary = string.Join("; ", ended.Notes.Insert(0, $"{ended.Request.Action} has succeeded"));
            Record("Normal", "OperationSucceeded", summary);
        }

        void Record(string type, string reason, string message) =>
            record(new PlanStep.Event(stored.Key, stored.Uid, null, type, reason, message));
    }

    private async Task<TimeSpan?> RunAsync(DatabaseWorld world, OperationStep? step, CancellationToken stop)
    {
        if (step is null) return null;
        var outcome = await runner.RunAsync(world with { Operation = new() }, step, stop);
        return outcome.Operation.Failure is { } rejection ? throw ApiErrors.BadRequest(rejection) : TimeSpan.Zero;
    }

    // During an upgrade, the previous release's client can still run a planner of its own, under the app's lock.
    private async Task<bool> IsClientActingAsync(DatabaseObjects database, CancellationToken stop)
    {
        var key = new ResourceKey(Lease.Resource, database.Namespace, $"{database.App}.release");
        var lease = (await client.FindAsync(key, stop))?.ToDocument();
        return lease.At("metadata", "labels", AppLabels.Lock) is not null
            && lease.Annotation(DatabaseAnnotations.Delegated) != "true";
    }

    private async Task<bool> TrySaveAsync(ResourceObject stored, DatabaseServerStatus status, CancellationToken stop)
    {
        var document = stored.ToDocument();
        document["status"] = ToJson(status);
        if (JsonNode.DeepEquals(document["status"], ToJson(stored.As<DatabaseServer>().Status))) return true;
        try
        {
            await client.UpdateAsync(stored.Key, "status", JsonBytes.Of(document), WriteQuery.Default, stop);
            return true;
        }
        catch (ApiException race) when (race.Status.Code is 404 or 409)
        {
            return false;
        }

        static JsonNode? ToJson(DatabaseServerStatus one) =>
            JsonSerializer.SerializeToNode(new() { Status = one }, DatabaseServer.TypeInfo).At("status")?.DeepClone();
    }
}
