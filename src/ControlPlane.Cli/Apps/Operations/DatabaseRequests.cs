using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Rules;
using ControlPlane.Apps.Planning;
using ControlPlane.Apps.Releases;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using ControlPlane.Databases.Running;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>Requests an operation from the controller of databases, and follows it (ADR 244).</summary>
internal sealed class DatabaseRequests(AppSession app, CancellationToken stop)
{
    private static readonly WriteQuery Query = new("controlplane-deploy");

    // A normal start passes through several states that are not worth a line.
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(15);

    private readonly HashSet<string> _printed = [];
    private (string? Reason, TimeSpan Since, bool IsCopy) _wait = (null, TimeProvider.System.GetUptime(), false);

    private AppStore Store => app.Store;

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

    /// <summary>Whether a manifest has the settings, and not an Appfile.</summary>
    public static bool IsStandalone(DatabaseServer? server) =>
        server is not null && server.Metadata.Labels?.ContainsKey(AppLabels.App) != true;

    /// <summary>Creates the object of a database that an earlier release's client has left without one.</summary>
    public async Task DeclareAsync(DatabaseObjects database)
    {
        var document = database.NewObject(DatabaseServer.Resource, database.Name);
        document["spec"] = DatabasePlan.ToJson(database.Spec with { Request = NewApply() });
        await FollowAsync(await Store.CreateAsync(DatabaseServer.Resource, document, stop));
    }

    /// <param name="database">For an upgrade, its undo or a restore, with the wanted version and image.</param>
    /// <returns>The request's token.</returns>
    public async Task<string> RunAsync(DatabaseObjects database, DatabaseRequest request)
    {
        var before = await ServerAsync(database.Name);
        DatabaseOperation? result = null;
        while (result is null) result = await FollowAsync(await RequestAsync(database, request));
        if (result.Failure is not null) await ResetVersionAsync(before);
        Report(database, result);
        return result.Request.Token!;
    }

    private Task<DatabaseServer> ServerAsync(string name) =>
        Store.Client.GetAsync<DatabaseServer>(Store.Namespace, name, stop);

    // After a failed upgrade, applying a manifest without an image would not remove the one of that attempt.
    private async Task ResetVersionAsync(DatabaseServer before)
    {
        var server = await ServerAsync(before.Metadata.Name);
        var version = before.Spec.Version;
        if (server.Status.Version != version || server.Spec.Version == version) return;
        var spec = new JsonObject { ["version"] = version, ["image"] = before.Spec.Image };
        spec["patroniImage"] = before.Spec.PatroniImage;
        spec.Restore("request", DatabasePlan.ToJson(new DatabaseServerSpec { Request = NewApply() }));
        await FollowAsync(await Store.Client.MergePatchAsync(server.ToKey(), new JsonObject { ["spec"] = spec }, stop));
    }

    private static DatabaseRequest NewApply() =>
        new() { Action = DatabaseAction.Apply, Token = DatabaseRunner.NewToken(16) };

    // A request that is stored would also run after the command has given up, so it is made only when it can start.
    private async Task<ResourceObject> RequestAsync(DatabaseObjects database, DatabaseRequest request)
    {
        while (true)
        {
            var server = await ServerAsync(database.Name);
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
                document["spec"] = DatabasePlan.ToJson(spec);
                return await Store.Client.UpdateAsync(server.ToKey(), null, JsonBytes.Of(document), Query, stop);
            }
            catch (ApiException raced) when (raced.IsConflict)
            {
                // Someone else's request may have come first.
            }
        }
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
            app.Terminal.Error.WriteLine($"{engine}: the cluster finishes this change; see `controlplane get "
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

    /// <param name="name">The database, if the wait is one of the caller's own operation.</param>
    /// <returns>False once one wait has exceeded the timeout. The copy of a volume has none.</returns>
    private async Task<bool> PauseAsync(string engine, string? reason, string? name = null)
    {
        var now = TimeProvider.System.GetUptime();
        if (reason != _wait.Reason) _wait = (reason, now, name is not null && await IsCopyingAsync(name));
        if (reason is not null && (_wait.IsCopy || now - _wait.Since > QuietPeriod) && _printed.Add(reason))
        {
            app.Terminal.Error.WriteLine($"{engine}: waiting for {reason}");
        }

        await Task.Delay(AppStore.PollInterval * 2, TimeProvider.System, stop);
        return _wait.IsCopy || now - _wait.Since < app.Timeout;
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
        $"--timeout {Durations.Exact(app.Timeout)} has passed, and it waits for {_wait.Reason ?? "a pod"}";

    private void PrintNotes(string engine, DatabaseOperation operation)
    {
        foreach (var note in operation.Notes.Where(_printed.Add)) app.Terminal.Out.WriteLine($"{engine}: {note}");
    }

    private void Report(DatabaseObjects database, DatabaseOperation result)
    {
        PrintNotes(database.Engine.Name, result);
        if (result.Failure?.Split('\n') is [var summary, .. var details]) throw new UserException(summary, details);
        if (!result.Notes.IsEmpty) app.Terminal.Out.WriteLine($"{database.Engine.Name}: ready");
        if (result.AwaitsCopies == false) app.Terminal.Error.WriteLine($"warning: {database.Members.CopyWarning}");
    }
}
