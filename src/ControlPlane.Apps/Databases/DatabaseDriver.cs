using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Rules;
using ControlPlane.Apps.Following;
using ControlPlane.Apps.Locking;
using ControlPlane.Apps.Releases;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using ControlPlane.Databases.Planning;
using ControlPlane.Databases.Running;

namespace ControlPlane.Apps.Databases;

/// <summary>
/// Requests an operation from the controller, and follows it. Where the caller's role lacks the kind, it
/// runs the same planner itself (ADR 244).
/// </summary>
internal sealed class DatabaseDriver(ReleaseContext context, ReleaseLock held, CancellationToken stop)
{
    private static readonly WriteQuery Query = new("controlplane-deploy");

    // A normal start passes through several states that are not worth a line.
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(15);

    private readonly HashSet<string> _printed = [];
    private (string? Reason, TimeSpan Since, bool IsCopy) _wait = (null, TimeProvider.System.GetUptime(), false);

    private AppStore Store => context.Store;

    /// <summary>Returns null also if the caller may not read it.</summary>
    public static async Task<DatabaseServer?> FindAsync(AppStore store, string name, CancellationToken stop)
    {
        try
        {
            return await store.Client.FindAsync<DatabaseServer>(store.Namespace, name, stop);
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            return null;
        }
    }

    /// <summary>Whether the database has a DatabaseServer, on which the caller may make this request.</summary>
    public static async Task<bool> MayRequestAsync(
        AppStore store, string name, DatabaseRequest request, CancellationToken stop)
    {
        if (await FindAsync(store, name, stop) is not { } server) return false;
        var document = (await store.Client.GetAsync(server.ToKey(), stop)).ToDocument();
        document["spec"] = SpecOf(server.Spec with { Request = request with { Token = server.Status.RequestToken } });
        try
        {
            var query = Query with { DryRun = true };
            await store.Client.UpdateAsync(server.ToKey(), null, JsonBytes.Of(document), query, stop);
            return true;
        }
        catch (ApiException raced) when (raced.IsConflict)
        {
            return await MayRequestAsync(store, name, request, stop);
        }
        catch (ApiException rejection)
        {
            return rejection.Status.Code != 403;
        }
    }

    /// <summary>Whether a manifest has the settings, and not an Appfile.</summary>
    public static bool IsStandalone(DatabaseServer? server) =>
        server is not null && server.Metadata.Labels?.ContainsKey(AppLabels.App) != true;

    /// <summary>Stores a release's changes. Returns null if no controller will apply them.</summary>
    /// <param name="database">With the image of the members, if the release has chosen one.</param>
    public static async Task<ResourceObject?> TryDeclareAsync(
        AppStore store, DatabaseObjects database, DatabaseEdit edit, bool isDryRun, CancellationToken stop)
    {
        var key = store.KeyOf(DatabaseServer.Resource, database.Name);
        try
        {
            return await store.WriteAsync(key, WithSettings, stop, isDryRun).OrNullIfNotFound();
        }
        catch (ApiException unavailable) when (unavailable.Status.Code == 403)
        {
            return null;
        }

        JsonObject WithSettings(JsonObject? stored)
        {
            var (spec, undo) = edit.ApplyTo(stored?.Deserialize(DatabaseServer.TypeInfo));
            if (spec.Replicas > 1) spec = spec with { PatroniImage = database.Spec.PatroniImage ?? spec.PatroniImage };
            var server = stored ?? database.NewObject(DatabaseServer.Resource, database.Name);
            server["spec"] = SpecOf(spec with { Request = NewApply() });
            server.Annotate(DatabaseEdit.UndoAnnotation, undo);
            return server;
        }
    }

    /// <param name="database">With the settings that result from the edit.</param>
    public async Task ApplyAsync(DatabaseObjects database, DatabaseEdit edit)
    {
        var declared = await TryDeclareAsync(Store, database, edit, isDryRun: false, stop);
        if (declared is not null)
        {
            Report(database, (await FollowAsync(declared))!);
            return;
        }

        // The object may have settings that the release lacks, and its controller would not learn of a change.
        var set = await Store.FindOwnAsync(Store.KeyOf(StatefulSet.Resource, database.Name), stop);
        var owners = (set?.ToDocument()).Items("metadata", "ownerReferences");
        if (!owners.Any(owner => owner.Text("kind") == DatabaseServer.Resource.Kind.Kind))
        {
            Report(database, await RunLocallyAsync(database, NewApply()));
        }
        else if (!edit.IsEmpty)
        {
            throw new UserException($"a change of databases.{database.Engine.Name} needs the permission to update "
                + $"databaseserver/{database.Name}; add databaseservers to your role, or use the role edit");
        }
    }

    /// <param name="database">For an upgrade, its undo or a restore, with the wanted version and image.</param>
    public async Task RunAsync(DatabaseObjects database, DatabaseRequest request)
    {
        var before = await FindAsync(Store, database.Name, stop);
        ResourceObject? requested = null;
        DatabaseOperation? result = null;
        while (result is null)
        {
            requested = await TryRequestAsync(database, request);
            result = requested is null ? await RunLocallyAsync(database, request) : await FollowAsync(requested);
        }

        if (result.Failure is not null && requested is not null && before is not null) await ResetVersionAsync(before);
        Report(database, result);
    }

    // After a failed upgrade, applying a manifest without an image would not remove the one of that attempt.
    private async Task ResetVersionAsync(DatabaseServer before)
    {
        var server = await Store.Client.GetAsync<DatabaseServer>(Store.Namespace, before.Metadata.Name, stop);
        var version = before.Spec.Version;
        if (server.Status.Version != version || server.Spec.Version == version) return;
        var spec = new JsonObject { ["version"] = version, ["image"] = before.Spec.Image };
        spec["patroniImage"] = before.Spec.PatroniImage;
        spec.Restore("request", SpecOf(new DatabaseServerSpec { Request = NewApply() }));
        await FollowAsync(await Store.Client.MergePatchAsync(server.ToKey(), new JsonObject { ["spec"] = spec }, stop));
    }

    private static DatabaseRequest NewApply() =>
        new() { Action = DatabaseAction.Apply, Token = DatabaseRunner.NewToken(16) };

    private static JsonObject SpecOf(DatabaseServerSpec spec) =>
        JsonSerializer.SerializeToNode(new() { Spec = spec }, DatabaseServer.TypeInfo).Object("spec")!.Copy();

    // A request that is stored would also run after the command has given up, so it is made only when it can start.
    private async Task<ResourceObject?> TryRequestAsync(DatabaseObjects database, DatabaseRequest request)
    {
        while (await FindAsync(Store, database.Name, stop) is { } server)
        {
            var status = server.Status;
            if (status.ObservedGeneration != server.Metadata.Generation || status.Operation?.IsExclusive == true)
            {
                if (await PauseAsync(database.Engine.Name, "an earlier operation")) continue;
                throw new UserException($"{TimeoutMessage()}; see `controlplane get databaseservers`");
            }

            var spec = server.Spec with { Request = request with { Token = status.RequestToken } };
            var swapsClaims = request.Action is DatabaseAction.Upgrade or DatabaseAction.UndoUpgrade;
            if (swapsClaims && status.AppliedSpec is not null && database.Engine == DatabaseEngine.Postgres)
            {
                // The controller changes the spec once the data has that version.
                var targeted = spec.Request with { Version = database.Version, Image = database.Spec.Image };
                spec = spec with { Request = targeted };
            }
            else if (swapsClaims)
            {
                spec = spec with { Version = database.Version, Image = database.Spec.Image };
            }
            else if (request.Action == DatabaseAction.Restore && database.Version > spec.Version)
            {
                spec = spec with { Version = database.Version, Image = database.Spec.Image, PatroniImage = null };
            }

            try
            {
                var document = (await Store.Client.GetAsync(server.ToKey(), stop)).ToDocument();
                document.Metadata()["resourceVersion"] = server.Metadata.ResourceVersion;
                document["spec"] = SpecOf(spec);
                return await Store.Client.UpdateAsync(server.ToKey(), null, JsonBytes.Of(document), Query, stop);
            }
            catch (ApiException raced) when (raced.IsConflict)
            {
                await held.KeepAsync(stop);
            }
            catch (ApiException denied) when (denied.Status.Code == 403 && request.BackupNamespace is null)
            {
                break;
            }
        }

        return null;
    }

    /// <returns>Null if a tool has removed the request before the controller saw it. Never null for Apply.</returns>
    private async Task<DatabaseOperation?> FollowAsync(ResourceObject requested)
    {
        var wanted = requested.As<DatabaseServer>();
        var engine = wanted.Spec.Engine;
        try
        {
            return await FollowAsync(requested.Key, engine, wanted.Spec.Request!.Token);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            context.Error.WriteLine($"{engine}: the cluster finishes this change; see `controlplane get "
                + $"databaseservers -n {Store.Namespace}`");
            throw;
        }
    }

    private async Task<DatabaseOperation?> FollowAsync(ResourceKey key, string engine, string? token)
    {
        while (true)
        {
            var server = (await Store.Client.GetAsync(key, stop)).As<DatabaseServer>();
            var status = server.Status;
            if (status.LastOperation is { } last && last.Request.Token == token) return last;
            var own = status.Operation?.Request.Token == token ? status.Operation : null;
            if (own is null && server.Spec.Request?.Token != token)
            {
                var isUnseen = status.RequestToken == token;
                if (isUnseen && await PauseAsync(engine, "the controller")) return null;
                throw new UserException($"another change has replaced this one of {engine}; check it, and try again");
            }

            if (own is not null) PrintNotes(engine, own);
            var pause = own is null
                ? PauseAsync(engine, "the controller") : PauseAsync(engine, own.WaitingFor, key.Name);
            if (await pause) continue;
            throw new UserException($"{engine} failed: {TimeoutMessage()}", "The cluster continues; see `controlplane "
                + $"get databaseservers -n {Store.Namespace}`.");
        }
    }

    private async Task<DatabaseOperation> RunLocallyAsync(DatabaseObjects database, DatabaseRequest request)
    {
        await held.PauseDatabaseControllerAsync(stop);
        var engine = database.Engine.Name;
        var runner = new DatabaseRunner(Store.Client, context.Tools is null ? null : ExecAsync, TimeProvider.System);

        // With the lock's UID, the cluster reverts a template for a client that is killed.
        var outcome = new StepOutcome(DatabasePlanner.Begin(request, held.Uid));
        while (!outcome.HasEnded)
        {
            await held.KeepAsync(stop);
            var world = await runner.ReadAsync(database, outcome.Operation, null, stop);
            var running = runner.RunAsync(world, DatabasePlanner.Next(world), stop);
            await held.KeepDuringAsync(running, stop);
            outcome = await running;
            PrintNotes(engine, outcome.Operation);
            if (!outcome.IsWaiting || await PauseAsync(engine, outcome.Operation.WaitingFor, database.Name)) continue;
            outcome = DatabaseRunner.Abort(outcome.Operation, $"{engine} failed: {TimeoutMessage()}");
        }

        await held.ResumeDatabaseControllerAsync(stop);
        return outcome.Operation;
    }

    private async Task<string?> ExecAsync(Pod pod, string[] command, CancellationToken timeout)
    {
        try
        {
            var code = await context.Tools!.ExecAsync(
                pod.Metadata.Name, DatabaseEngine.Postgres.Name, command, timeout);
            return code == 0 ? null : $"the command in pod/{pod.Metadata.Name} exited with {code}";
        }
        catch (Exception failure) when (failure is UserException or ApiException)
        {
            return failure.Message;
        }
    }

    /// <param name="name">The database, if the wait is one of the caller's own operation.</param>
    /// <returns>False once one wait has exceeded the timeout. The copy of a volume has none.</returns>
    private async Task<bool> PauseAsync(string engine, string? reason, string? name = null)
    {
        var now = TimeProvider.System.GetUptime();
        if (reason != _wait.Reason) _wait = (reason, now, name is not null && await IsCopyingAsync(name));
        if (reason is not null && (_wait.IsCopy || now - _wait.Since > QuietPeriod) && _printed.Add(reason))
        {
            context.Error.WriteLine($"{engine}: waiting for {reason}");
        }

        await held.KeepAsync(stop);
        await Task.Delay(ProcessFollower.PollInterval * 2, TimeProvider.System, stop);
        return _wait.IsCopy || now - _wait.Since < context.Timeout;
    }

    /// <summary>Whether a backup is being copied to a claim of the database. False if the caller may not see.</summary>
    private async Task<bool> IsCopyingAsync(string name)
    {
        try
        {
            var restores = await Store.Client.ListAsync<VolumeRestore>(new ListQuery(Store.Namespace), stop);
            return restores.Exists(restore => restore.Status.CompletionTime is null
                && DatabaseClaimName.Parse(restore.Spec.Claim)?.Server == name);
        }
        catch (ApiException denied) when (denied.Status.Code == 403)
        {
            return false;
        }
    }

    private string TimeoutMessage() =>
        $"--timeout {Durations.Exact(context.Timeout)} has passed, and it waits for {_wait.Reason ?? "a pod"}";

    private void PrintNotes(string engine, DatabaseOperation operation)
    {
        foreach (var note in operation.Notes.Where(_printed.Add)) context.Out.WriteLine($"{engine}: {note}");
    }

    private void Report(DatabaseObjects database, DatabaseOperation result)
    {
        PrintNotes(database.Engine.Name, result);
        if (result.Failure?.Split('\n') is [var summary, .. var details]) throw new UserException(summary, details);
        if (!result.Notes.IsEmpty) context.Out.WriteLine($"{database.Engine.Name}: ready");
        if (result.AwaitsCopies != false) return;
        context.Error.WriteLine("warning: writes wait until member b or c has copied the data; see `controlplane app "
            + "status`. For each whose node or disk is lost, run: "
            + database.Members.RebuildCommandOf("MEMBER --discard"));
    }
}
