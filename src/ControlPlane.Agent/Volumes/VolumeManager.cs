using System.Text.Json.Nodes;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Client.Informers;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Volumes;

/// <summary>
/// Compares the volumes on this agent's nodes with their directories. Records in a volume's status that its directory
/// was created. Removes the directory of a deleted volume and records that too, which lets the control plane finish the
/// deletion. Reports directories that have no volume.
/// </summary>
internal sealed class VolumeManager : IAgentComponent
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(10);

    // The interval of checks for a directory that a pod is about to create.
    private static readonly TimeSpan CreationPollInterval = TimeSpan.FromSeconds(1);

    // Events expire after an hour.
    private static readonly TimeSpan OrphanReportInterval = TimeSpan.FromMinutes(30);

    private readonly IResourceClient _client;
    private readonly IReadOnlySet<string> _nodes;
    private readonly VolumeDirectories? _directories;
    private readonly IPodEventRecorder _journal;
    private readonly TaskSupervisor _tasks;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly ListQuery _query;
    private readonly Informer _volumes;
    private Dictionary<string, long> _orphansReportedAt = [];

    // One pending signal suffices, since each pass reads the whole cache.
    private readonly Signal _changes = new();

    /// <param name="directories">Null if the nodes are simulated.</param>
    public VolumeManager(
        IResourceClient client, IReadOnlySet<string> nodes, VolumeDirectories? directories, IPodEventRecorder journal,
        TaskSupervisor tasks, TimeProvider time, Random random, ILogger logger)
    {
        _tasks = tasks;
        _journal = journal;
        _time = time;
        _logger = logger;
        _client = client;
        _nodes = nodes;
        _directories = directories;
        _query = new(FieldSelector: PersistentVolume.NodeField + (nodes.Count == 1 ? $"={nodes.First()}" : "!="));
        _volumes = new(_client, PersistentVolume.Resource, _query, indexes: [], time: time, chance: random);
        _volumes.OnChange(_ => _changes.Set());
    }

    public void Start()
    {
        if (_directories is not { } directories) return;
        _tasks.ForEach("volume-sync", [directories], one => one.Root, one => one.SecureRoot());
    }

    public Task ServeAsync(CancellationToken stopping)
    {
        _tasks.RunCritical("volume-informer", _volumes.RunAsync);
        _tasks.Run("volume-sync", RunAsync);
        return Task.CompletedTask;
    }

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        await _volumes.WhenSynced(cancellationToken);
        while (true)
        {
            var delay = await SyncAsync(cancellationToken);
            await using var timer = delay is null ? null : _time.CreateTimer(
                _ => _changes.Set(), null, delay.Value, Timeout.InfiniteTimeSpan);
            await _changes.WaitAsync(cancellationToken);
        }
    }

    /// <returns>The time until the next pass if no volume changes, or null for none.</returns>
    private async Task<TimeSpan?> SyncAsync(CancellationToken cancellationToken)
    {
        var hasFailed = false;
        var awaitsCreation = false;
        var handles = new HashSet<string?>();
        foreach (var item in _volumes.Cache.All())
        {
            await TryAsync($"volume {item.Name}", async () =>
            {
                var volume = item.As<PersistentVolume>();
                handles.Add(volume.Spec.Csi?.VolumeHandle);
                if (volume.LocalNode is not null) _directories?.Record(volume);
                if (IsToBeRemoved(volume)) await RemoveAsync(item, cancellationToken);
                else if (_directories is not null && volume is { LocalNode: not null, Status.Reason: null or "" })
                {
                    // The first pod creates the directory. Recording that lets a later start tell a lost directory from
                    // one that never existed.
                    if (!_directories.Exists(volume)) awaitsCreation = true;
                    else await SetReasonAsync(item, PersistentVolume.DirectoryCreated, cancellationToken);
                }
                else if (_directories is not null && volume.LocalNode is not null)
                {
                    await ReportHostAsync(volume, _directories.IsOnOtherHost(volume), cancellationToken);
                    _directories.ApplyQuota(volume);
                }
            });
        }

        if (_directories is not null)
        {
            await TryAsync(_directories.Root, () => ReportOrphansAsync(_directories, handles, cancellationToken));
        }

        if (hasFailed) return RetryInterval;
        if (awaitsCreation) return CreationPollInterval;
        return _directories is null ? null : OrphanReportInterval;

        async Task TryAsync(string subject, Func<Task> work)
        {
            try
            {
                await work();
            }
            catch (ApiException rejection) when (rejection.IsNotFound)
            {
                // The volume is already deleted.
                return;
            }
            catch (Exception exception)
                when (exception is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
            {
                hasFailed = true;
                _logger.LogWarning("{Subject}: {Reason}; retrying in {Seconds} s",
                    subject, exception.Message, RetryInterval.TotalSeconds);
            }
        }
    }

    // The cache may lack a later change of the reclaim policy, or a new binding.
    private async Task RemoveAsync(ResourceObject cached, CancellationToken cancellationToken)
    {
        var current = await _client.GetAsync(cached.Key, cancellationToken);
        var volume = current.As<PersistentVolume>();
        if (!IsToBeRemoved(volume)) return;
        _directories?.Record(volume);
        if (_directories?.Remove(volume, _time.GetUtcNow()) == false)
        {
            var claim = $"{volume.Spec.ClaimRef?.Namespace}/{volume.Spec.ClaimRef?.Name}";
            _journal.RecordNodeWarning(
                "KeptVolumeErased", $"The disk is full, so the deleted claim {claim} was erased");
        }

        await SetReasonAsync(current, PersistentVolume.DirectoryRemoved, cancellationToken);
    }

    private Task SetReasonAsync(ResourceObject volume, string reason, CancellationToken cancellationToken)
    {
        var patch = new JsonObject { ["status"] = new JsonObject { ["reason"] = reason } };
        return _client.MergePatchAsync(volume.Key, patch, cancellationToken, subresource: "status");
    }

    private async Task ReportHostAsync(PersistentVolume volume, bool isOnOtherHost, CancellationToken cancellationToken)
    {
        if (isOnOtherHost == (volume.Status.Message == PersistentVolume.OnOtherHost)) return;
        var status = new JsonObject { ["message"] = isOnOtherHost ? PersistentVolume.OnOtherHost : null };
        var patch = new JsonObject { ["status"] = status };
        await _client.MergePatchAsync(volume.ToKey(), patch, cancellationToken, subresource: "status");
    }

    // Never deletes them: a restored cluster has forgotten the volumes that are newer than its backup.
    private async Task ReportOrphansAsync(
        VolumeDirectories directories, HashSet<string?> handles, CancellationToken cancellationToken)
    {
        _orphansReportedAt =
            _orphansReportedAt.Where(pair => _time.GetElapsedTime(pair.Value) < OrphanReportInterval).ToDictionary();
        var orphans = directories.Names()
            .Where(name => !handles.Contains(name) && !_orphansReportedAt.ContainsKey(name)).ToList();
        if (orphans.Count == 0) return;

        // A pod can create a directory before the watch delivers its volume.
        var current = await _client.ListAsync(PersistentVolume.Resource, _query, cancellationToken);
        orphans = [.. orphans.Except(
            current.Items.Select(item => item.As<PersistentVolume>().Spec.Csi?.VolumeHandle ?? "")).Order()];
        if (orphans.Count == 0) return;
        foreach (var name in orphans) _orphansReportedAt[name] = _time.GetTimestamp();
        var copies = orphans.FindAll(directories.IsNewestCopy);
        Warn(copies, "they come from a move or restore, and may be newer than the data that their claims have now; "
            + "see the FailedMount events of these claims' pods before you delete them");
        Warn([.. orphans.Except(copies)], "copy their data into a new claim's directory, or delete them");

        void Warn(List<string> names, string advice)
        {
            if (names.Count == 0) return;
            var list = names.Select(name => directories.ClaimOf(name) is { } claim ? $"{name} (claim {claim})" : name);
            var message = $"No PersistentVolume uses these directories in {directories.Root}; {advice}: "
                + string.Join(", ", list);
            _logger.LogWarning("{Message}", message);
            _journal.RecordNodeWarning("OrphanedVolumes", message);
        }
    }

    // Never delete the data of a bound volume, or of one whose reclaim policy is not Delete.
    private bool IsToBeRemoved(PersistentVolume volume) =>
        volume.Metadata.IsBeingDeleted && volume.LocalNode is { } node && _nodes.Contains(node)
            && volume.Status.Phase != VolumePhase.Bound && volume.Status.Reason != PersistentVolume.DirectoryRemoved
            && volume.Spec.PersistentVolumeReclaimPolicy == "Delete";
}
