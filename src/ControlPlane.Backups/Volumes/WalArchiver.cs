using System.Collections.Concurrent;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Backups.Clusters;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Databases.Engines;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Backups.Volumes;

/// <summary>
/// Runs a <see cref="WalShipper"/> for each namespace, independently of the others and of backups, and starts a base
/// backup where an archive has none or has a gap (ADR 202).
/// </summary>
internal sealed class WalArchiver(
    ControllerContext context, ApiServerHost api, BackupOwnerRecord owners, ClaimMonitor monitor)
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan RoundTimeout = TimeSpan.FromMinutes(30), StallTime = TimeSpan.FromMinutes(5);

    private readonly Informer _claims = context.Informers.For(PersistentVolumeClaim.Resource);
    private readonly Informer _volumes = context.Informers.For(PersistentVolume.Resource);
    private readonly Informer _pods = context.Informers.For(Pod.Resource);
    private readonly Informer _backups = context.Informers.For(VolumeBackup.Resource);

    // By namespace: when its running round began.
    private readonly ConcurrentDictionary<string, TimeSpan> _running = [];

    // By the claim's UID.
    private readonly ConcurrentDictionary<string, string> _problems = [];
    private readonly ConcurrentDictionary<string, (string? History, long Timeline)> _basesStarted = [];
    private Dictionary<string, WalShipper> _shippers = [];
    private DateTimeOffset? _changedAt;

    /// <summary>Starts a round for each namespace that has none running. Only one task may call it.</summary>
    /// <param name="settings">Null if backups are off.</param>
    /// <param name="changedAt">See <see cref="DirectoryState"/>. A change invalidates the shippers' listings.</param>
    /// <returns>The claims whose newest commits cannot be recovered, as NAMESPACE/NAME.</returns>
    public List<string> Start(TaskSupervisor tasks, VolumeBackupSettings? settings, DateTimeOffset? changedAt)
    {
        if (settings is null) return [];
        if (changedAt != _changedAt) _shippers = [];
        _changedAt = changedAt;
        var claims = _claims.Cache.All().Where(claim => PodsOf(claim).Count > 0).ToList();
        var teams = claims.ToLookup(claim => claim.Namespace!);
        _shippers = teams.ToDictionary(
            team => team.Key, team => _shippers.GetValueOrDefault(team.Key) ?? new WalShipper(context.Time));
        var uids = claims.ConvertAll(claim => claim.Uid);
        foreach (var uid in _problems.Keys.Except(uids)) _problems.TryRemove(uid, out _);
        foreach (var uid in _basesStarted.Keys.Except(uids)) _basesStarted.TryRemove(uid, out _);
        var now = context.Time.GetUptime();
        foreach (var team in teams)
        {
            if (!_running.TryAdd(team.Key, now)) continue;
            var shipper = _shippers[team.Key];
            tasks.Run("wal-archive", async stop =>
            {
                foreach (var claim in team) await RunAsync(shipper, claim, settings, stop);
                _running.TryRemove(team.Key, out _);
            });
        }

        var failing = claims.Where(claim => _problems.ContainsKey(claim.Uid)
            || (_running.TryGetValue(claim.Namespace!, out var since) && now - since > StallTime));
        return [.. failing.Select(claim => $"{claim.Namespace}/{claim.Name}")];
    }

    // The schedule shows that its author may create backups, and the variable that the pod's author wants the script.
    private List<(Pod Pod, string Claim)> PodsOf(ResourceObject item)
    {
        var claim = item.As<PersistentVolumeClaim>();
        var schedule = claim.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.BackupSchedule);
        if (schedule is null or LocalVolumeAnnotations.NoSchedule) return [];
        var pods = DatabaseVolumes.PodsOf(claim, name => _pods.Cache.Get(item.Namespace, name)?.As<Pod>());
        return pods.FindAll(one => one.Pod is { IsReady: true, IsAlive: true } && IsLocal(one.Claim)
            && one.Pod.Spec.Containers.SelectMany(container => container.Env)
                .Any(variable => variable.Name == DatabaseEngine.ArchiveVariable));

        bool IsLocal(string name) =>
            _claims.Cache.Get(item.Namespace, name) is { } own && VolumeOf(own)?.LocalNode is not null;
    }

    private PersistentVolume? VolumeOf(ResourceObject claim) =>
        _volumes.Cache.Get(null, claim.As<PersistentVolumeClaim>().Spec.VolumeName ?? "")?.As<PersistentVolume>();

    private async Task RunAsync(
        WalShipper shipper, ResourceObject claim, VolumeBackupSettings settings, CancellationToken stop)
    {
        var pods = PodsOf(claim);
        var primary = DatabaseMembers.PrimaryOf(pods.Select(one => one.Pod));

        // A former primary may have segments left.
        foreach (var (pod, own) in pods)
        {
            var isServing = DatabaseVolumes.HistoryOf(pod) is null || ReferenceEquals(pod, primary);
            if (isServing) await CoverAsync(claim, pod, ShipAsync(pod, own, RoundTimeout), stop);
            else await ShipStandbyAsync(pod, own);
        }

        async Task ShipStandbyAsync(Pod pod, string own)
        {
            try
            {
                await ShipAsync(pod, own, StallTime);
            }
            catch (Exception failure) when (!stop.IsCancellationRequested)
            {
                // A lost standby is a problem of its own, and the primary's round reports those of the storage.
                context.Logger.LogInformation("cannot archive the WAL of {Claim}: {Reason}", own, failure.Message);
            }
        }

        async Task<WalShipper.Coverage> ShipAsync(Pod pod, string own, TimeSpan limit)
        {
            using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
            timeout.CancelAfter(limit);
            var operation = new VolumeOperation(claim, context.Client, context.Time, timeout.Token);

            // The claim is read after the pod, so a pod that still responds has this volume.
            var current = await context.Client.GetAsync<PersistentVolumeClaim>(claim.Namespace, own, stop);
            var volume = await operation.Objects.VolumeOfAsync(current);
            var team = await context.Client.GetAsync<Namespace>(null, claim.Namespace!, stop);
            var owner = await owners.GetAsync(context.Client, stop);
            var agents = new VolumeAgents(api, operation);
            return await shipper.ShipAsync(operation, agents, pod, volume, team, settings, owner);
        }
    }

    private async Task CoverAsync(
        ResourceObject claim, Pod pod, Task<WalShipper.Coverage> shipping, CancellationToken stop)
    {
        try
        {
            var coverage = await shipping;
            if (coverage == WalShipper.Coverage.Complete)
            {
                _problems.TryRemove(claim.Uid, out _);
                return;
            }

            // A new volume always lacks a base backup at first, which is not worth an event.
            if (coverage == WalShipper.Coverage.NoBase) _problems[claim.Uid] = "";
            else Report(claim, "the archive has a gap; the recoverable range resumes with the next backup");
            await StartBackupAsync(claim, pod, stop);
        }
        catch (Exception failure) when (!stop.IsCancellationRequested)
        {
            // The storage's errors are for administrators.
            var cause = failure is VolumeCopyException ? failure.Message : "the leader's log has the cause";
            if (!Report(claim, $"cannot archive WAL: {cause}")) return;
            context.Logger.LogWarning("cannot archive the WAL of {Claim}: {Reason}", claim.Key, failure.Message);
        }
    }

    private bool Report(ResourceObject claim, string problem)
    {
        if (_problems.TryGetValue(claim.Uid, out var known) && known == problem) return false;
        _problems[claim.Uid] = problem;
        monitor.Warn(claim, "WalArchiveProblem", problem);
        return true;
    }

    private async Task StartBackupAsync(ResourceObject claim, Pod pod, CancellationToken stop)
    {
        // Each failover needs one at once, however recent the last one is.
        var timeline = (History: DatabaseVolumes.HistoryOf(pod), Number: DatabaseVolumes.TimelineOf(pod));
        var backups = _backups.Cache.InNamespace(claim.Namespace!).Select(item => item.As<VolumeBackup>())
            .Where(backup => backup.Spec.Claim == claim.Name).ToList();
        if (timeline.History is not null && _basesStarted.GetValueOrDefault(claim.Uid) != timeline)
        {
            if (backups.Exists(backup => backup.Status.CompletionTime is null)) return;
            await monitor.CreateBackupAsync(claim, stop);
            _basesStarted[claim.Uid] = timeline;
            return;
        }

        // A backup that began while this volume was being filled is of the replaced one, and so predates the pod.
        var createdAt = VolumeOf(claim)?.Metadata.CreationTimestamp;
        var last = backups.Where(backup => createdAt is null || backup.Metadata.CreationTimestamp >= createdAt)
            .Where(backup => backup.Metadata.CreationTimestamp > pod.Metadata.CreationTimestamp)
            .MaxBy(backup => backup.Metadata.CreationTimestamp);

        // ClaimMonitor retries a failed one.
        var isDue = last is null || (last.Status.Phase == VolumeCopyPhase.Succeeded
            && context.Time.GetUtcNow() - last.Status.CompletionTime >= BackupScheduler.RetryInterval);
        if (isDue) await monitor.CreateBackupAsync(claim, stop);
    }
}
