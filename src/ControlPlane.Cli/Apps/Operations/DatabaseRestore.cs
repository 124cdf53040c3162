using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Apps.Databases;
using ControlPlane.Cli.Apps.Sessions;
using ControlPlane.Cli.Runtime;
using ControlPlane.Cli.Runtime.Follow;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>Requests a restore, whose steps are the planner's.</summary>
internal sealed class DatabaseRestore(DatabaseSession database, CancellationToken stop)
{
    private AppSession App => database.App;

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
            else await database.RequestAsync(request, stop);
        }
        catch (UserException)
        {
            await notice.PrintAfterAsync(database.UndoCommandOf("restore"), stop);
            throw;
        }

        await notice.PrintAfterAsync(database.UndoCommandOf("restore"), stop);
        App.Terminal.Out.WriteLine($"Restored {database.Engine.Name}");
    }

    private async Task RestoreLaterVersionAsync(DatabaseRequest request)
    {
        var objects = await database.ObjectsAsync(stop);
        var spec = DatabaseVersions.Of(objects.Spec, History!);
        await database.RequestAsync(objects with { Spec = spec }, request, stop);
        App.Terminal.Out.WriteLine(DatabaseVersions.AdviceFor(spec));
    }
}
