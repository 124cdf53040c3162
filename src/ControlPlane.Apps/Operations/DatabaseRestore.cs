using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Apps.Databases;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Sessions;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;

namespace ControlPlane.Apps.Operations;

/// <summary>
/// Requests a restore, whose steps are the planner's. Only for a role that may not request does the client archive
/// the last commits and check the result itself.
/// </summary>
internal sealed class DatabaseRestore(DatabaseSession database, CancellationToken stop)
{
    private AppSession App => database.App;

    private AppStore Store => App.Store;

    /// <summary>The history that <c>--history</c> has named, which may be of a later major version.</summary>
    public BackupHistory? History { get; init; }

    /// <summary>Returns the time of <c>--time</c>, or null for the latest state.</summary>
    /// <exception cref="InputException">It is not an age or a time with a zone.</exception>
    public static DateTimeOffset? ParseTime(string text)
    {
        const string Latest = RecoveryTarget.Latest;
        if (text == Latest) return null;

        // The only age without a unit, and more likely a script's mistake.
        if (text.Trim() == "0") throw new InputException($"--time: \"0\" is not a time; did you mean {Latest}?");
        return TimeArgument.Parse("--time", text, TimeProvider.System.GetUtcNow(), Latest);
    }

    /// <param name="backup"><c>[NAMESPACE/]NAME</c>, or null for the data from before the last restore.</param>
    /// <param name="confirm">Called after the warnings, and before anything changes.</param>
    public async Task RunAsync(string? backup, Func<Task> confirm)
    {
        var spec = DatabaseSession.RestoreSpecOf(database.Claim, backup ?? PreviousClaim.NameOf(database.Claim));
        var request = new DatabaseRequest
        {
            Action = DatabaseAction.Restore,
            Backup = spec.Text("backup"),
            BackupNamespace = spec.TextOrNull("backupNamespace"),
        };
        var isLater = History?.Version > DatabaseClaimName.Parse(database.Claim)?.Version;
        var notice = new ReplacementNotice(App.Cluster, database.Claim, App.Terminal);
        if (!isLater) await notice.BeginAsync(stop);
        await confirm();
        try
        {
            if (isLater) await RestoreLaterVersionAsync(request);
            else if (await IsPlannedAsync(request)) await database.RequestAsync(request, stop);
            else await RunStepsAsync(request);
        }
        catch (UserException)
        {
            await notice.PrintAfterAsync(database.UndoCommandOf("restore"), stop);
            throw;
        }

        await notice.PrintAfterAsync(database.UndoCommandOf("restore"), stop);
        App.Terminal.Out.WriteLine($"Restored {database.Engine.Name}");
    }

    private async Task<bool> IsPlannedAsync(DatabaseRequest request)
    {
        var claim = await Store.Client.FindAsync<PersistentVolumeClaim>(Store.Namespace, database.Claim, stop);
        if (claim is null) return true;
        var name = DatabaseObjects.NameOf(Store.Name, database.Engine);
        return await DatabaseDriver.MayRequestAsync(Store, name, request, stop);
    }

    private async Task RestoreLaterVersionAsync(DatabaseRequest request)
    {
        var objects = await database.ObjectsAsync(stop);
        var spec = DatabaseVersions.Of(objects.Spec, History!);
        await database.RequestAsync(objects with { Spec = spec }, request, stop);
        App.Terminal.Out.WriteLine(DatabaseVersions.AdviceFor(spec));
    }

    private async Task RunStepsAsync(DatabaseRequest request)
    {
        var isPostgres = database.Engine == DatabaseEngine.Postgres;
        var isTime = RecoveryTarget.OfBackupName(request.Backup) is not null;
        if (isPostgres && isTime) await database.FlushArchiveAsync(stop);
        var old = await database.FindPodAsync(stop);
        if (database.Members is null)
        {
            // For a single instance, the VolumeRestore is the whole operation, and needs fewer permissions.
            var source = request.BackupNamespace is { } other ? $"{other}/{request.Backup}" : request.Backup!;
            var spec = DatabaseSession.RestoreSpecOf(database.Claim, source);
            spec["replace"] = true;
            await VolumeCopyFollower.CopyAsync(App.Cluster, VolumeRestore.Resource, spec, null, App.Terminal, stop);
        }
        else
        {
            await database.RequestAsync(request, stop);
        }

        // A pod without a node is not replaced.
        await database.WaitAsync(old?.IsBound == true ? old.Metadata.Uid : null, stop);
        if (isPostgres) await VerifyAsync();
    }

    private async Task VerifyAsync()
    {
        try
        {
            var advice = $"the restored database app cannot be opened; run: {database.UndoCommandOf("restore")}";
            await database.RunAsync("verify", [], Stream.Null, Stream.Null, advice, stop);
        }
        catch (UserException failure) when (OneOffPod.IsDenial(failure))
        {
            // The data is already replaced, so this must not look like a reason to restore again.
            App.Terminal.Error.WriteLine("warning: the server has started, but checking that the database app opens "
                + "needs the permission to create pods/exec");
        }
    }
}
