using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Holds;
using ControlPlane.Backups.Volumes;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Server.Configuration;
using ControlPlane.Server.Security;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Server.Hosting;

/// <summary>The parts of one server that use the backup storage.</summary>
internal sealed class ServerBackups
{
    private static readonly TimeSpan ObserveInterval = TimeSpan.FromSeconds(5);

    private readonly ApiServerHost _api;
    private readonly OpenedStore _opened;
    private readonly BackupOwnerRecord _owners;

    // In whole seconds, like the creation time of an object.
    private readonly DateTimeOffset _startedAt =
        DateTimeOffset.FromUnixTimeSeconds(TimeProvider.System.GetUtcNow().ToUnixTimeSeconds());

    private VolumeBackupMetrics? _metrics;

    public ServerBackups(ApiServerHost api, OpenedStore opened, ServerSettings settings, ILogger log)
    {
        _api = api;
        _opened = opened;
        _owners = new(() => opened.Id);
        Configuration = new(settings.Backups, settings.VolumeBackups, () => api.FindLocally(BackupSetup.Key))
        {
            IsHeld = () => ClusterHold.IsIn(api.FindLocally(ClusterHold.Key)),
        };
        Directories = new(
            api.FindLocally, _owners, path => Inodes.AreShared(path, settings.DataDirectory), TimeProvider.System);
        Histories = new(Configuration, _owners, Directories, api.Client, api.RunSessionAsync, log);
    }

    public BackupConfiguration Configuration { get; }

    public BackupDirectories Directories { get; }

    public HistoryListing Histories { get; }

    /// <inheritdoc cref="VolumeBackupMetrics.FailingArchives"/>
    public IReadOnlyList<string> FailingArchives => _metrics?.FailingArchives ?? [];

    /// <summary>Returns the factories of the leader's controllers. Call it once.</summary>
    public IEnumerable<Func<ControllerContext, IController>> ControllersOf(PkiDirectory identity, ILogger log)
    {
        yield return context => new HoldController(context, _startedAt);
        var metrics = new VolumeBackupMetrics(_api.Metrics);
        _metrics = metrics;
        yield return context => new VolumeCopyController(context, _api, Configuration, _owners, Directories, metrics);
        yield return UnlessHeld(context => new OwnerHeartbeat(Configuration, _owners, Directories, context));
        if (_opened.Member is not { } member) yield break;
        yield return UnlessHeld(context => new CredentialJournalWriter(
            Configuration, _owners, Directories, () => JournaledKeys.Of(identity), context));
        var sources = new BackupSources(
            member.WriteSnapshotAsync, identity.ReadFiles, _api.Images!.FetchAllAsync, _api.Images!.TryRepairAsync);
        yield return UnlessHeld(context => new BackupScheduler(
            Configuration, sources, _owners, Directories, context.Client, TimeProvider.System, log));
    }

    /// <summary>Delays a controller that has effects outside the cluster.</summary>
    public Func<ControllerContext, IController> UnlessHeld(Func<ControllerContext, IController> create) =>
        context => new HeldController(create(context), Configuration.IsHeld, context.Time);

    public void Start(TaskSupervisor tasks) => tasks.Every(
        "backup-directory", ObserveInterval, stop => Directories.ObserveAsync(Configuration.Locations, stop));
}
