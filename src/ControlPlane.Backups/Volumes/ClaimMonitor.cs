using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumeClaims;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Kinds.VolumeCopies;
using ControlPlane.Api.Quantities;
using ControlPlane.Backups.Clusters;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Health.Objects;
using ControlPlane.Health.Surveys;

namespace ControlPlane.Backups.Volumes;

/// <summary>Starts scheduled backups, marks volumes, expires earlier data, and reports claims on lost nodes.</summary>
internal sealed class ClaimMonitor(ControllerContext context)
{
    private const int FailedBackupsMax = 3;

    // Events expire after an hour.
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(30);

    private readonly Informer _claims = context.Informers.For(PersistentVolumeClaim.Resource);
    private readonly Informer _volumes = context.Informers.For(PersistentVolume.Resource);
    private readonly Informer _backups = context.Informers.For(VolumeBackup.Resource);
    private readonly Informer _restores = context.Informers.For(VolumeRestore.Resource);
    private readonly Informer _nodes = context.Informers.For(Node.Resource);
    private readonly Informer _pods = context.Informers.For(Pod.Resource);
    private readonly Informer _namespaces = context.Informers.For(Namespace.Resource);
    private readonly DateTimeOffset _startedAt = context.Time.GetUtcNow();
    private Dictionary<(string Uid, string Subject), TimeSpan> _warnedAt = [];

    public Informer[] Informers => [_claims, _volumes, _backups, _restores, _nodes, _pods, _namespaces];

    /// <summary>Applies the <see cref="VolumeMarks"/> to the volume of each claim.</summary>
    public Task MarkVolumesAsync(TaskSupervisor tasks) =>
        tasks.ForEachAsync(VolumeCopyController.Component, _claims.Cache.All(), item => item.Name, async item =>
        {
            var claim = item.As<PersistentVolumeClaim>();
            var volume = _volumes.Cache.Get(null, claim.Spec.VolumeName ?? "")?.As<PersistentVolume>();
            var team = _namespaces.Cache.Get(null, item.Namespace!)?.As<Namespace>();
            if (volume is null || team is null || VolumeMarks.PatchFor(volume, claim, team) is not { } patch) return;
            await context.Client.MergePatchAsync(volume.ToKey(), patch, tasks.Stopping).OrNullIfNotFound();
        });

    /// <summary>Returns the states of the bound claims that have a schedule or lack a backup.</summary>
    public async Task<List<(string Name, ScheduleState State)>> CheckAsync(
        TaskSupervisor tasks, DirectoryState directory, bool hasStorage)
    {
        var states = new List<(string, ScheduleState)>();
        _warnedAt = _warnedAt.Where(pair => context.Time.GetUptime() - pair.Value < WarningInterval).ToDictionary();
        var byClaim = _backups.Cache.All().Select(item => item.As<VolumeBackup>())
            .ToLookup(backup => (backup.Metadata.Namespace, backup.Spec.Claim));
        await tasks.ForEachAsync(VolumeCopyController.Component, _claims.Cache.All(), item => item.Name, async item =>
        {
            if (item.As<PersistentVolumeClaim>() is not { Spec.VolumeName: [_, ..] volume } claim) return;
            if (IsExpired(claim)) await context.Client.DeleteIfExistsAsync(claim, tasks.Stopping);
            var backups = byClaim[(item.Namespace, item.Name)];
            var stored = _volumes.Cache.Get(null, volume)?.As<PersistentVolume>();
            var node = stored?.LocalNode;
            if (node is not null) Advise(item, node, backups);
            if (node is not null) await UnmarkIfServedAsync(item, stored!, tasks.Stopping);
            if (StateOf(claim, stored, backups, directory, hasStorage) is not { } state) return;
            var isRejected = state.IsDue && !await TryStartAsync(item, backups, tasks.Stopping);
            states.Add(($"{item.Namespace}/{item.Name}", isRejected ? state with { IsFailing = true } : state));
        });
        return states;
    }

    /// <returns>Null if the claim needs no backup.</returns>
    private ScheduleState? StateOf(PersistentVolumeClaim claim, PersistentVolume? volume,
        IEnumerable<VolumeBackup> backups, DirectoryState directory, bool hasStorage)
    {
        var now = context.Time.GetUtcNow();
        var schedule = claim.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.BackupSchedule);
        if (schedule == LocalVolumeAnnotations.NoSchedule) return null;
        if (schedule is [_, ..])
        {
            var createdAt = claim.Metadata.CreationTimestamp;
            var since = directory.ChangedAt > createdAt ? directory.ChangedAt.Value : createdAt;
            return ScheduleState.Of(schedule, since, backups, now);
        }

        if (!ScheduleState.NeedsBackup(claim, volume)) return null;
        if (!hasStorage || !ScheduleState.GetsDefault(claim, volume))
        {
            return ScheduleState.OfUnscheduled(backups, now) is { IsMissing: true } missing ? missing : null;
        }

        var hasData = volume?.Status.Reason == PersistentVolume.DirectoryCreated;
        return hasData ? ScheduleState.OfDefault(claim.Metadata, backups, _startedAt, now) : null;
    }

    /// <summary>Returns the claims whose data is on a node that was deleted, as NAMESPACE/NAME.</summary>
    public List<string> FindStranded() =>
    [
        .. from item in _claims.Cache.All()
           let claim = item.As<PersistentVolumeClaim>()
           let node = _volumes.Cache.Get(null, claim.Spec.VolumeName ?? "")?.As<PersistentVolume>().LocalNode
           where node is not null && _nodes.Cache.Get(null, node) is null && !DisposableClaims.Includes(claim.Metadata)
           where RebuildCommandOf(item) is null && !IsOfEarlierVersion(claim)
           select $"{item.Namespace}/{item.Name}",
    ];

    /// <summary>Returns the claims whose last backup has exceeded their present size, as NAMESPACE/NAME.</summary>
    public List<string> FindOverfull()
    {
        var byClaim = _backups.Cache.All().Select(item => item.As<VolumeBackup>())
            .ToLookup(backup => (backup.Metadata.Namespace, backup.Spec.Claim));
        var claims = _claims.Cache.All()
            .Where(item => IsOverfull(item.As<PersistentVolumeClaim>(), byClaim[(item.Namespace, item.Name)]));
        return [.. claims.Select(item => $"{item.Namespace}/{item.Name}")];
    }

    // Without project quotas, nothing enforces a size, and only a backup measures a volume.
    private static bool IsOverfull(PersistentVolumeClaim claim, IEnumerable<VolumeBackup> backups)
    {
        var last = backups.Where(backup => backup.Status.Phase == VolumeCopyPhase.Succeeded)
            .Where(backup => backup.Metadata.CreationTimestamp >= claim.Metadata.CreationTimestamp)
            .MaxBy(backup => backup.Metadata.CreationTimestamp);
        var size = claim.Spec.Resources.Requests?.GetValueOrDefault("storage");
        return size is not null && last?.Status.TotalBytes > Quantity.Parse(size).Value;
    }

    /// <summary>Returns the databases whose scripts do not lock their volume, as NAMESPACE/APP/ENGINE.</summary>
    public List<string> FindUnlockedDatabases()
    {
        var names =
            from item in _claims.Cache.All()
            let labels = item.As<PersistentVolumeClaim>().Metadata.Labels
            let app = labels?.GetValueOrDefault(AppLabels.App)
            let engine = labels?.GetValueOrDefault(AppLabels.Database)
            where app is not null && engine is not null
            let pod = _pods.Cache.Get(item.Namespace, $"{app}-{engine}-0")?.As<Pod>()
            where pod is not null && pod.Metadata.Annotations?.ContainsKey(DatabaseAnnotations.Scripts) != true
            select $"{item.Namespace}/{app}/{engine}";
        return [.. names.Distinct()];
    }

    public Task CreateBackupAsync(ResourceObject claim, CancellationToken stop) =>
        context.Client.CreateAsync<VolumeBackup>(claim.Namespace, new()
        {
            ["metadata"] = new JsonObject { ["generateName"] = $"{claim.Name}-" },
            ["spec"] = new JsonObject { ["claim"] = claim.Name },
        }, stop);

    public void Warn(ResourceObject about, string reason, string message) => context.Events.Record(
        VolumeCopyController.Component, new(about.Key, about.Uid, null, "Warning", reason, message));

    // A host that was taken for lost has returned with its disk. The pods of a backup look ready for a while.
    private async Task UnmarkIfServedAsync(ResourceObject claim, PersistentVolume volume, CancellationToken stop)
    {
        if (volume.Metadata.Annotations?.GetValueOrDefault(LocalVolumeAnnotations.NodeLost) != "true") return;
        if (_nodes.Cache.Get(null, volume.LocalNode!)?.As<Node>() is not { IsReady: true } node) return;
        var isSettled = context.Time.GetUtcNow() - node.Metadata.CreationTimestamp > TimeSpan.FromMinutes(2);
        if (!isSettled || !PodsOf(claim).Any(pod => pod.As<Pod>().IsReady)) return;
        var patch = new JsonObject();
        patch.Metadata().ObjectOrNew("annotations")[LocalVolumeAnnotations.NodeLost] = null;
        await context.Client.MergePatchAsync(volume.ToKey(), patch, stop);
    }

    // The claims that an upgrade, or the restore of a later version, has left are not in use.
    private bool IsOfEarlierVersion(PersistentVolumeClaim claim)
    {
        var name = claim.Metadata.Name;
        var first = DatabaseMembers.IsAdded(claim.Metadata) ? Path.GetFileNameWithoutExtension(name) : name;
        var stored = _claims.Cache.Get(claim.Metadata.Namespace, first)?.As<PersistentVolumeClaim>();
        return stored?.Metadata.Annotations?.ContainsKey(DatabaseAnnotations.Upgrade) == true;
    }

    private bool IsExpired(PersistentVolumeClaim previous)
    {
        if (previous.Metadata.IsBeingDeleted || PreviousClaim.OriginalOf(previous.Metadata.Name) is not { } original)
        {
            return false;
        }

        var now = context.Time.GetUtcNow();
        if (PreviousClaim.IsOfDeleted(previous)) return PreviousVolumes.IsExpired(previous, [], now);
        var team = previous.Metadata.Namespace!;
        var owner = _claims.Cache.Get(team, original);
        return owner is not null && PreviousClaim.IsOf(previous, owner.As<PersistentVolumeClaim>())
            && PreviousVolumes.IsExpired(previous, PodsOf(owner).Select(pod => pod.As<Pod>()), now)
            && _restores.Cache.InNamespace(team).All(VolumeOperation.HasEnded);
    }

    private async Task<bool> TryStartAsync(ResourceObject claim, IEnumerable<VolumeBackup> past, CancellationToken stop)
    {
        // The first backup waits for the first pod, whose hook could not run yet.
        var createdAt = claim.As<PersistentVolumeClaim>().Metadata.CreationTimestamp;
        var isFirst = !past.Any(backup => backup.Metadata.CreationTimestamp >= createdAt);
        if (isFirst && PodsOf(claim).Any(pod => pod.As<Pod>().Status.Phase == PodPhase.Pending)) return true;
        try
        {
            // A failed backup has no file, so the retention never deletes its object.
            var failed = past.Where(backup => backup.Status.Phase == VolumeCopyPhase.Failed)
                .OrderByDescending(backup => backup.Status.CompletionTime);
            foreach (var old in failed.Skip(FailedBackupsMax - 1)) await context.Client.DeleteIfExistsAsync(old, stop);
            await CreateBackupAsync(claim, stop);
            return true;
        }
        catch (ApiException rejection)
        {
            if (IsNews(claim, "")) Warn(claim, "VolumeBackupProblem", rejection.Message);
            return false;
        }
    }

    private void Advise(ResourceObject claim, string nodeName, IEnumerable<VolumeBackup> backups)
    {
        var node = _nodes.Cache.Get(null, nodeName)?.As<Node>();
        if (node?.IsReady == true) return;
        var removal = node is null ? "" : $"run `controlplane host remove {nodeName} --powered-off`, and ";
        var advice = $"Claim {claim.Name} is on node {nodeName}, which is {(node is null ? "deleted" : "not ready")}. "
            + $"If it is lost for good, {removal}{RemedyFor(claim, backups)}";
        foreach (var pod in PodsOf(claim).Where(pod => IsNews(pod, advice))) Warn(pod, "VolumeNodeLost", advice);
    }

    // Null unless the claim is that of a database's member.
    private string? RebuildCommandOf(ResourceObject claim) =>
        PodsOf(claim).Select(pod => DatabaseProblems.RebuildCommandOf(pod.As<Pod>().Metadata)).FirstOrDefault();

    private string RemedyFor(ResourceObject claim, IEnumerable<VolumeBackup> backups)
    {
        if (RebuildCommandOf(claim) is { } rebuild) return $"copy the data from the primary: {rebuild}";
        var name = $"{claim.Namespace}/{claim.Name}";
        if (LostClaims.RecoveryCommandOf(name) is { } command) return $"recover the database: {command}";
        return backups.Any(backup => backup.Status.Phase == VolumeCopyPhase.Succeeded)
            ? $"restore the last backup: {LostClaims.RestoreCommandOf(name)}"
            : "have an administrator restore a file (`controlplane volume restore --latest`), as it has no "
                + $"VolumeBackup, or start empty: kubectl delete pvc -n {claim.Namespace} {claim.Name}";
    }

    private IEnumerable<ResourceObject> PodsOf(ResourceObject claim) =>
        _pods.Cache.InNamespace(claim.Namespace!).Where(pod => VolumeObjects.Uses(pod.As<Pod>(), claim.Name));

    private bool IsNews(ResourceObject about, string subject) =>
        _warnedAt.TryAdd((about.Uid, subject), context.Time.GetUptime());
}
