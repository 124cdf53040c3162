using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Builds.Access;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Cli.Runtime.Follow;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>A command's access to one database of an app, which need no longer be in <c>Appfile.yaml</c>.</summary>
internal sealed record DatabaseSession(AppSession App, DatabaseEngine Engine, string Claim)
{
    // Longer than the script waits for the leader.
    private static readonly TimeSpan FlushTimeout = TimeSpan.FromMinutes(2);

    // Chosen once, so that all steps of an import run in one member.
    private string? _primary;

    /// <summary>Null for a single instance.</summary>
    public MemberObjects? Members { get; private init; }

    /// <summary>What an import or a restore deletes, for a confirmation.</summary>
    public string CurrentData => $"the current data of {Engine.Name} of {Store.Namespace}/{Store.Name}";

    private AppStore Store => App.Store;

    private ResourceKey PodKey =>
        Store.KeyOf(Pod.Resource, _primary ?? $"{DatabaseObjects.NameOf(Store.Name, Engine)}-0");

    public static async Task<DatabaseSession> OpenAsync(AppSession app, DatabaseEngine engine, CancellationToken stop)
    {
        var set = await SetOfAsync(app.Store, engine, stop);
        var claim = ClaimOf(set);
        var members = new MemberObjects(app.Store.Name, app.Store.Namespace, claim);
        return new(app, engine, claim) { Members = MemberTemplate.IsMember(set.ToDocument()) ? members : null };
    }

    /// <summary>Also opens a DatabaseServer that has no StatefulSet, because its claim is missing.</summary>
    public static async Task<DatabaseSession> OpenForRestoreAsync(
        AppSession app, DatabaseEngine engine, CancellationToken stop)
    {
        var store = app.Store;
        var name = DatabaseObjects.NameOf(store.Name, engine);
        var hasSet = await store.FindOwnAsync(store.KeyOf(StatefulSet.Resource, name), stop) is not null;
        if (hasSet || await DatabaseRequests.FindAsync(store, name, stop) is not { } server)
        {
            return await OpenAsync(app, engine, stop);
        }

        var spec = server.Spec with { Version = server.Status.Version ?? server.Spec.Version };
        return new(app, engine, new DatabaseObjects(store.Name, store.Namespace, spec).Claim);
    }

    public async Task<int> ShellAsync(string[] arguments, CancellationToken stop)
    {
        await WaitAsync(null, stop);
        return await ShellInAsync(PodKey, arguments, stop);
    }

    public async Task<int> ShellInAsync(ResourceKey key, string[] arguments, CancellationToken stop)
    {
        var command = DatabaseEngine.CommandOf(Engine.Script("shell"), arguments);
        return await AppRun.OnTerminalAsync(
            App, (pod, openInput, output) => pod.ExecAsync(key, Engine.Name, command, openInput, output, stop));
    }

    /// <summary>Replaces the file only with a complete dump.</summary>
    /// <param name="path">Each further database of PostgreSQL goes to <c>PATH.NAME</c>.</param>
    public async Task ExportAsync(string path, CancellationToken stop)
    {
        await WaitAsync(null, stop);
        await ExportAsync(path, oid: "", stop);
        if (Engine != DatabaseEngine.Postgres) return;
        using var others = new MemoryStream();
        await RunAsync("others", [], Stream.Null, others, "the export may lack other databases", stop);
        var lines = Encoding.ASCII.GetString(others.ToArray());
        foreach (var line in lines.Split('\n', StringSplitOptions.RemoveEmptyEntries))
        {
            // The pod must not choose where the client writes.
            if (line.Split(' ') is not [var oid, var name]
                || !name.All(one => char.IsAsciiLetterOrDigit(one) || one == '_'))
            {
                throw new UserException($"pod/{PodKey.Name} lists the invalid database {Excerpt.Of(line, 80)}");
            }

            await ExportAsync($"{path}.{name}", oid, stop);
        }
    }

    private async Task ExportAsync(string path, string oid, CancellationToken stop)
    {
        var id = NewId();
        var temporary = $"{Path.GetFullPath(path)}.{id}.partial";
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows()) options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        var file = new FileStream(temporary, options);
        try
        {
            await using (file)
            {
                await RunAsync("export", [id, oid], Stream.Null, file, $"{path} was not written", stop);
            }

            AtomicFile.Publish(temporary, path, Durability.PowerLoss);
        }
        finally
        {
            File.Delete(temporary);
        }

        App.Terminal.Out.WriteLine($"Exported {ByteSize.Format(new FileInfo(path).Length)} to {path}");
    }

    /// <summary>Restarts the database, with the scripts of this release.</summary>
    public Task RestartAsync(CancellationToken stop) => RequestAsync(new() { Action = DatabaseAction.Restart }, stop);

    /// <summary>Returns the settings of its DatabaseServer or its release, or else what its pod shows.</summary>
    public async Task<DatabaseObjects> ObjectsAsync(CancellationToken stop)
    {
        var bare = new DatabaseObjects(Store.Name, Store.Namespace, new DatabaseServerSpec { Engine = Engine.Name });
        var server = await DatabaseRequests.FindAsync(Store, bare.Name, stop);
        if (server is not null) return bare with { Spec = server.Spec };
        if (await FindDeclaredAsync(stop) is { } declared) return declared.Objects;
        var image = DatabaseObjects.DeclaredImageOf((await SetOfAsync(Store, Engine, stop)).ToDocument());
        return bare with { Spec = bare.Spec with { Version = bare.VersionOf(Claim) ?? 0, Image = image } };
    }

    /// <param name="confirm">Called before anything changes.</param>
    public async Task RebuildAsync(string member, bool discardsReplaced, Func<Task> confirm, CancellationToken stop)
    {
        if (!DatabaseMembers.All.Contains(member))
        {
            throw new InputException($"\"{member}\" is not a member; use a, b or c, as in `controlplane app status`");
        }

        if (Members is null)
        {
            throw new UserException($"{Engine.Name} has no replicas to copy from; use `controlplane app db restore`");
        }

        await confirm();
        await RequestAsync(
            new() { Action = DatabaseAction.Rebuild, Member = member, Discard = discardsReplaced }, stop);
        App.Terminal.Out.WriteLine($"Rebuilt member {member}");
    }

    /// <summary>Directs the scripts to the pod that serves the app. Returns false if there is none.</summary>
    public async Task<bool> TrySelectPodAsync(CancellationToken stop)
    {
        _primary = (await DatabaseFollower.FindServingAsync(Store, Engine, stop))?.Metadata.Name;
        return _primary is not null;
    }

    /// <summary>Waits until the database is ready, and restarts it first if its scripts are outdated.</summary>
    public async Task RequireCurrentScriptsAsync(CancellationToken stop)
    {
        var key = Store.KeyOf(StatefulSet.Resource, DatabaseObjects.NameOf(Store.Name, Engine));
        var set = await Store.Client.GetAsync(key, stop);
        if (DatabaseTemplate.IsOutdated(set.ToDocument())) await RestartAsync(stop);
        await WaitAsync(null, stop);
    }

    public async Task ReplacePodAsync(CancellationToken stop)
    {
        var old = await Store.Client.GetAsync(PodKey, stop);
        await Store.DeleteAsync(PodKey, stop);
        await WaitAsync(old.Uid, stop);
    }

    /// <param name="step"><c>import</c>, <c>restore</c> or <c>upgrade</c>.</param>
    public string UndoCommandOf(string step) =>
        $"controlplane app db undo {Engine.Name} {step} -a {Store.Name} -n {Store.Namespace}";

    /// <summary>Deletes the data from before the last restore.</summary>
    public Task DiscardPreviousAsync(CancellationToken stop) =>
        RequestAsync(new() { Action = DatabaseAction.Discard }, stop);

    public Task BackUpAsync(CancellationToken stop) => VolumeCopyFollower.CopyAsync(
        App.Cluster, VolumeBackup.Resource, new JsonObject { ["claim"] = Claim }, null, App.Terminal, stop);

    /// <param name="given"><c>[NAMESPACE/]NAME</c>.</param>
    /// <exception cref="UserException">It is missing, or this database could not start on it.</exception>
    public async Task CheckBackupAsync(string given, CancellationToken stop)
    {
        if (PreviousClaim.OriginalOf(given) == Claim) return;
        var parts = given.Split('/', 2);
        var backup = await Store.Client.GetAsync<VolumeBackup>(
            parts.Length > 1 ? parts[0] : Store.Namespace, parts[^1], stop);
        var kind = Claim.Split('.')[^1];
        if (!backup.Spec.Claim.EndsWith($".{kind}", StringComparison.Ordinal))
        {
            throw new UserException($"{parts[^1]} is a backup of the claim {backup.Spec.Claim}; choose one of a "
                + $"{kind} database from `controlplane get volumebackups`");
        }

        App.Terminal.Out.WriteLine($"using backup {parts[^1]} of {backup.Metadata.CreationTimestamp:u}");
    }

    /// <summary>Has a running database archive its newest commits, so that a restore can reach them.</summary>
    public async Task FlushArchiveAsync(CancellationToken stop)
    {
        if (!await TrySelectPodAsync(stop)) return;
        App.Terminal.Out.WriteLine("archiving the newest commits");
        await FlushAsync(stop);
    }

    /// <param name="backup"><c>[NAMESPACE/]NAME</c>.</param>
    public static JsonObject RestoreSpecOf(string claim, string backup)
    {
        var parts = backup.Split('/', 2);
        var spec = new JsonObject { ["claim"] = claim, ["backup"] = parts[^1] };
        if (parts.Length > 1) spec["backupNamespace"] = parts[0];
        return spec;
    }

    public Task FlushAsync(CancellationToken stop) =>
        RunOrWarnAsync("flush", "see `controlplane get events`", FlushTimeout, stop);

    /// <summary>Runs a script whose failure leaves commits out of the archive.</summary>
    public async Task RunOrWarnAsync(string step, string consequence, TimeSpan limit, CancellationToken stop)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        timeout.CancelAfter(limit);
        try
        {
            await RunAsync(step, [], Stream.Null, Stream.Null, consequence, timeout.Token);
        }
        catch (Exception failure) when (failure is UserException or ApiException or OperationCanceledException)
        {
            stop.ThrowIfCancellationRequested();
            WarnOfUnarchived(timeout.IsCancellationRequested ? "its pod does not respond" : failure.Message);
        }
    }

    public void WarnOfUnarchived(string cause) =>
        App.Terminal.Error.WriteLine($"warning: the archive may lack the newest commits of {Engine.Name}: {cause}");

    public async Task RequestAsync(DatabaseRequest request, CancellationToken stop) =>
        await RequestAsync(await ObjectsAsync(stop), request, stop);

    /// <summary>Runs an operation once no release of the app does, and returns its token when it has ended.</summary>
    public async Task<string> RequestAsync(DatabaseObjects database, DatabaseRequest request, CancellationToken stop)
    {
        await App.NewRequests().WaitUntilIdleAsync(stop);
        var requests = new DatabaseRequests(App, stop);
        if (await Store.Client.FindAsync<DatabaseServer>(Store.Namespace, database.Name, stop) is null)
        {
            await requests.DeclareAsync(await RunningAsync(stop));
        }

        return await requests.RunAsync(database, request);
    }

    private async Task<DatabaseObjects> RunningAsync(CancellationToken stop)
    {
        var declared = await FindDeclaredAsync(stop) ?? throw Missing(Store, Engine);
        var claim = await Store.Client.FindAsync(Store.KeyOf(PersistentVolumeClaim.Resource, Claim), stop);
        var objects = declared.On(claim?.ToDocument());
        var set = (await SetOfAsync(Store, Engine, stop)).ToDocument();
        var members = Members is null ? null : MemberTemplate.ContainerOf(set).Text("image");
        return objects with { Spec = objects.Spec with { PatroniImage = members } };
    }

    private async Task<AppDatabase?> FindDeclaredAsync(CancellationToken stop) =>
        (await Store.ReleasesAsync(stop)).Select(release => AppDatabase.Find(release.Version, Engine))
            .LastOrDefault(one => one is { IsExternal: false });

    private static async Task<ResourceObject> SetOfAsync(AppStore store, DatabaseEngine engine, CancellationToken stop)
    {
        var key = store.KeyOf(StatefulSet.Resource, DatabaseObjects.NameOf(store.Name, engine));
        return await store.FindOwnAsync(key, stop) ?? throw Missing(store, engine);
    }

    private static string ClaimOf(ResourceObject set) => DatabaseTemplate.ClaimOf(set.ToDocument());

    public static UserException Missing(AppStore store, DatabaseEngine engine) =>
        new($"the app \"{store.Name}\" has no {engine.Name} in the namespace \"{store.Namespace}\"; add "
            + $"\"databases: {{{engine.Name}: {{version: {engine.VersionExample}}}}}\" to "
            + $"{Appfile.FileName}, and deploy");

    public static string NewId() => RandomNumberGenerator.GetHexString(8, lowercase: true);

    public async Task WaitAsync(string? replacedUid, CancellationToken stop)
    {
        var follower = new DatabaseFollower(App, Engine);
        if (Members is null) await follower.WaitAsync(stop, replacedUid);
        else _primary = (await follower.WaitForPrimaryAsync(stop)).Metadata.Name;
    }

    /// <summary>Runs one of the engine's scripts in the pod.</summary>
    /// <param name="consequence">Ends the message of a failure.</param>
    public async Task RunAsync(
        string step, string[] arguments, Stream input, Stream output, string consequence, CancellationToken stop)
    {
        var pod = new OneOffPod(App.Cluster, Store, App.Terminal, App.Timeout);
        var command = DatabaseEngine.CommandOf(Engine.Script(step), arguments);
        var code = await pod.ExecAsync(PodKey, Engine.Name, command, () => input, output, stop);
        if (code == 0) return;
        throw new UserException($"the command in pod/{PodKey.Name} exited with {code}; {consequence}");
    }
}
