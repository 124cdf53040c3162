using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.ApiServer.Clients;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Backups.Clusters;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Backups.Volumes;

/// <summary>
/// Runs backups, restores and moves on the leader: one of each kind at a time in a namespace, oldest first. Deleting
/// an object cancels its operation.
/// </summary>
internal sealed class VolumeCopyController : IController
{
    public const string Component = "volume-copies";

    // An upload to S3 buffers at least 16 MiB, and all copies share the leader's network.
    private const int ConcurrentBackupsMax = 4;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5), PauseMin = TimeSpan.FromMilliseconds(200);

    private readonly ControllerContext _context;
    private readonly ApiServerHost _api;
    private readonly BackupConfiguration _backups;
    private readonly BackupOwnerRecord _owners;
    private readonly BackupDirectories _directories;
    private readonly VolumeBackupMetrics _metrics;
    private readonly ClaimMonitor _claims;
    private readonly WalArchiver _archiver;
    private readonly Informer _volumes;
    private readonly Informer[] _operations;
    private readonly SemaphoreSlim _backupSlots = new(ConcurrentBackupsMax);
    private readonly Dictionary<(GroupVersionKind Kind, string? Namespace), Running> _running = [];

    // One pending signal suffices, since each pass reads the whole cache.
    private readonly Signal _changes = new();

    public VolumeCopyController(ControllerContext context, ApiServerHost api, BackupConfiguration backups,
        BackupOwnerRecord owners, BackupDirectories directories, VolumeBackupMetrics metrics)
    {
        _context = context;
        _api = api;
        _backups = backups;
        _owners = owners;
        _directories = directories;
        _metrics = metrics;
        _claims = new(context);
        _archiver = new(context, api, owners, _claims);
        _volumes = context.Informers.For(PersistentVolume.Resource);
        ResourceDescriptor[] kinds = [VolumeBackup.Resource, VolumeRestore.Resource, VolumeMove.Resource];
        _operations = [.. kinds.Select(context.Informers.For)];
        foreach (var informer in _operations) informer.OnChange(_ => Wake());

        // A claim may be deleted moments after its volume was created or became disposable.
        context.Informers.For(PersistentVolumeClaim.Resource).OnChange(_ => Wake());
    }

    public string Name => Component;

    // The locations are empty if the settings are invalid.
    private bool HasStorage => _backups.Locations.Count > 0 && _backups.VolumesOf(_backups.Setup) is not null;

    private VolumeBackupSettings Settings => _backups.VolumesOf(_backups.Setup) ?? throw new VolumeCopyException(
        "volume backups are off; an administrator turns them on with `controlplane backup setup`")
    {
        Reason = BackupOutcome.NoStorage,
    };

    public async Task RunAsync(CancellationToken stop)
    {
        try
        {
            foreach (var informer in _operations.Concat(_claims.Informers)) await informer.WhenSynced(stop);
            await using var tasks = new TaskSupervisor(_context.Logger, _context.Time);
            await using var timer = _context.Time.CreateTimer(_ => Wake(), null, TimeSpan.Zero, Interval);
            tasks.Every("volume-schedules", Interval, async _ =>
            {
                var states = _backups.IsHeld() ? []
                    : await _claims.CheckAsync(tasks, await UpdateDirectoriesAsync(tasks.Stopping), HasStorage);
                _metrics.Stranded = _claims.FindStranded();
                _metrics.Overfull = _claims.FindOverfull();
                _metrics.UnlockedDatabases = _claims.FindUnlockedDatabases();
                _metrics.Claims = states;
            });
            tasks.Every("wal-archive", WalArchiver.Interval, () =>
            {
                var settings = _backups.IsHeld() ? null : _backups.VolumesOf(_backups.Setup);
                var changedAt = settings is null ? null : _directories.ChangedAt(settings.Location);
                _metrics.FailingArchives = _archiver.Start(tasks, settings, changedAt);
            });
            while (true)
            {
                await _changes.WaitAsync(stop);
                await SyncAsync(tasks, stop);
                await Task.Delay(PauseMin, _context.Time, stop);
            }
        }
        finally
        {
            _metrics.Claims = null;
            _metrics.Stranded = [];
            _metrics.FailingArchives = [];
            _metrics.UnlockedDatabases = [];
        }
    }

    private void Wake() => _changes.Set();

    /// <returns>The state of the last location, which is that of volumes if they have one.</returns>
    private async Task<DirectoryState> UpdateDirectoriesAsync(CancellationToken stop)
    {
        DirectoryState state = default;
        foreach (var location in _backups.Locations)
        {
            state = await _directories.UpdateAsync(location, _context.Client, stop);
        }

        return state;
    }

    private async Task SyncAsync(TaskSupervisor tasks, CancellationToken stop)
    {
        await _claims.MarkVolumesAsync(tasks);
        var pending = new List<ResourceObject>();
        tasks.ForEach(Name, _operations.SelectMany(informer => informer.Cache.All()), item => item.Name, item =>
        {
            if (!VolumeOperation.HasEnded(item)) pending.Add(item);
        });
        foreach (var (lane, running) in _running.ToList())
        {
            if (!pending.Exists(item => item.Uid == running.Uid)) await running.Cancellation.CancelAsync();
            if (running.IsDone && _running.Remove(lane)) running.Cancellation.Dispose();
        }

        // A copy that no operation owns has been committed, has failed or was canceled. Cleanup handles all three.
        var inUse = pending.Select(item => item.Uid).Concat(_running.Values.Select(running => running.Uid))
            .Select(VolumeSwitch.CopyNameOf).ToHashSet();
        var cleaner = new VolumeSwitch(_context.Client, stop);
        await tasks.ForEachAsync(Name, _volumes.Cache.All(), item => item.Name, async item =>
        {
            var volume = item.As<PersistentVolume>();
            if (!inUse.Contains(item.Name) && VolumeSwitch.NeedsCleanup(volume)) await cleaner.CleanUpAsync(item.Name);

            // A deposed leader may have set it after the cleanup.
            if (VolumeSwitch.LockOf(volume) is not { } copy || inUse.Contains(copy)) return;
            await cleaner.UnlockAsync(item.Name, copy);
        });

        foreach (var lane in pending.GroupBy(item => (item.Resource.Kind, item.Namespace)))
        {
            if (_running.ContainsKey(lane.Key)) continue;
            var next = lane.MinBy(item => item.ToDocument().Text("metadata", "creationTimestamp"))!;
            var running = new Running(next.Uid, CancellationTokenSource.CreateLinkedTokenSource(tasks.Stopping));
            _running[lane.Key] = running;
            tasks.Run(Name, _ => ExecuteAsync(next, running));
        }
    }

    // If this throws, the supervisor calls it again after a backoff.
    private async Task ExecuteAsync(ResourceObject item, Running running)
    {
        var operation = new VolumeOperation(item, _context.Client, _context.Time, running.Cancellation.Token)
        {
            OnRejected = message => Warn("Problem", message),
            OnStorageError = failure =>
                _context.Logger.LogWarning("the backup storage failed for {Key}: {Reason}", item.Key, failure.Message),
        };

        // The store rejects this client's writes once the term has ended.
        var fenced = (InProcessClient)_context.Client;
        var agents = new VolumeAgents(_api, operation);
        try
        {
            var error = await operation.RunAsync(CopyAsync, PruneAsync);
            var isIncomplete = operation.Reason == BackupOutcome.FilesChanged;
            if (error is not null) Warn(isIncomplete ? "Incomplete" : "Problem", error);
        }
        catch (Exception) when (operation.Stop.IsCancellationRequested)
        {
            // The object was deleted, or the term has ended.
        }

        running.IsDone = true;
        Wake();

        // Async, so that missing settings fail the operation like any other error.
        async Task<JsonObject> CopyAsync() => await (VolumeOperation.RecordOf(item) switch
        {
            VolumeBackup when _backups.IsHeld() => throw new VolumeCopyException(ClusterHold.Message),
            VolumeBackup => (await WriterAsync()).RunAsync(_backupSlots),
            VolumeRestore restore => RestoreAsync(restore.Spec),
            VolumeMove move => new VolumeCopier(operation, agents, fenced).MoveAsync(move.Spec),
            _ => throw new InvariantViolationException($"{item.Key} is not a volume copy"),
        });

        async Task<JsonObject> RestoreAsync(VolumeRestoreSpec spec)
        {
            var copier = new VolumeCopier(operation, agents, fenced);
            var kept = new KeptCatalog(fenced, _api.RunSessionAsync, operation.Stop);
            return await copier.RestoreAsync(spec, kept, async () =>
            {
                var directory = await _directories.ReadAsync(Settings.Location, operation.Stop);
                if (directory.LacksMount)
                {
                    copier.Warn("the backup directory lacks its mount, which may have other backups");
                }

                return (Settings, await OwnerAsync());
            });
        }

        async Task<string?> PruneAsync(string file) => await (await WriterAsync()).PruneAsync(file);

        async Task<VolumeBackupWriter> WriterAsync() =>
            new(operation, agents, Settings, await OwnerAsync(), _directories);

        Task<BackupOwner> OwnerAsync() => _owners.GetAsync(_context.Client, operation.Stop);

        void Warn(string suffix, string message) => _claims.Warn(item, item.Resource.Kind.Kind + suffix, message);
    }

    private sealed record Running(string Uid, CancellationTokenSource Cancellation)
    {
        public bool IsDone { get; set; }
    }
}
