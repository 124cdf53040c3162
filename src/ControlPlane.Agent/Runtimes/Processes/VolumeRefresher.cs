using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Configuration;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>
/// Keeps the ConfigMap, Secret, downward API and projected volumes of running pods up to date. Their sources are
/// watched, or polled if the server is too old to allow that.
/// </summary>
/// <param name="data">The absolute path of the agent's data directory.</param>
internal sealed class VolumeRefresher(
    PodRunner runner, IResourceClient client, string data, ISourceReader reader, Func<HostInfo> node,
    IPodEventRecorder journal, TaskSupervisor tasks, TimeProvider time) : IAgentComponent
{
    private static readonly TimeSpan IntervalMin = TimeSpan.FromSeconds(2);

    // Limits polling to five requests per second on average, however many objects the pods mount.
    private static readonly TimeSpan IntervalPerRead = TimeSpan.FromMilliseconds(200);

    // The schedule of tokens is by the wall clock. Discarding it bounds the delay that a backward step causes.
    private static readonly TimeSpan ScheduleAgeMax = TimeSpan.FromMinutes(1);

    private readonly VerifiedVolumes _verified = new();

    // The errors of the previous round, so that each is recorded as an event only once.
    private HashSet<(string Pod, string Message)> _reported = [];

    // When each default token volume next changes. Nearly every pod has one, so it is not compared until then.
    private Dictionary<string, DateTimeOffset> _refreshAt = [];
    private long _scheduledAt;
    private ClusterTrust? _trust;

    public void Start() => tasks.Run("volume-refresh", RunAsync);

    private async Task RunAsync(CancellationToken cancellationToken)
    {
        await using var watches = new SourceWatches(client, time);
        for (var reads = 0; ; reads = await RefreshAsync(watches, cancellationToken))
        {
            // The first pause also merges a burst of changes.
            var pause = IntervalPerRead * Math.Max(1, reads);
            await Task.Delay(pause, time, cancellationToken);
            if (pause < IntervalMin) await watches.WaitAsync(IntervalMin - pause, cancellationToken);
        }
    }

    /// <returns>The number of objects polled. Pods in the same namespace share requests.</returns>
    private async Task<int> RefreshAsync(SourceWatches watches, CancellationToken cancellationToken)
    {
        var now = time.GetUtcNow();
        var schedule = _refreshAt;
        _refreshAt = [];
        var trust = reader.Tokens?.Trust;
        if (!ReferenceEquals(trust, _trust) || time.GetElapsedTime(_scheduledAt) >= ScheduleAgeMax)
        {
            _scheduledAt = time.GetTimestamp();
            _trust = trust;
            schedule = [];
        }

        // Capture the versions before the first request, since a concurrent container start can write newer content.
        var mounted = MountedVolumes();
        _verified.Retain(mounted.Select(one => one.Path));
        await watches.SyncAsync(
            mounted.SelectMany(one => ProjectedFiles.SourcesOf(one.Volume), (one, name) => (one.Pod, name)));
        var watchedCount = 0;
        var fetched = new Dictionary<string, Dictionary<SourceName, SourceData?>>();
        var errors = new HashSet<(string, string)>();
        foreach (var target in mounted)
        {
            var (pod, volume, path, _) = target;
            if (schedule.TryGetValue(path, out var due) && now < due)
            {
                _refreshAt[path] = due;
                continue;
            }

            var podNamespace = pod.Metadata.Namespace!;
            if (!fetched.TryGetValue(podNamespace, out var sources)) fetched[podNamespace] = sources = [];
            try
            {
                foreach (var name in ProjectedFiles.SourcesOf(volume).Where(name => !sources.ContainsKey(name)))
                {
                    if (!watches.TryGet(podNamespace, name, out var source)) continue;
                    sources[name] = source;
                    watchedCount++;
                }

                await UpdateAsync(target, sources, cancellationToken);
            }
            catch (SourceUnavailableException)
            {
                // The API is unreachable. The next round tries again.
                continue;
            }
            catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
            {
                var error = (pod.Metadata.Uid, new VolumeMountException(volume.Name, failure.Message).Message);
                if (errors.Add(error) && !_reported.Contains(error)) Report(pod, error.Message);
            }
        }

        _reported = errors;
        return fetched.Values.Sum(sources => sources.Count) - watchedCount;
    }

    private List<MountedVolume> MountedVolumes() =>
    [
        .. from actor in runner.Actors
           where actor.State is { IsOver: false }
           let pod = actor.Pod
           from volume in pod.Spec.Volumes.Where(ProjectedFiles.IsProjected).Append(TokenVolumes.Default)
           let path = new PodDirectory(data, actor.Uid).Volume(volume.Name)
           where Directory.Exists(path)
           let version = AtomicWriter.VersionOf(path)

           // After a reboot, a Secret's directory is on the disk until a container's start mounts its tmpfs.
           where version is not null || !volume.HoldsSecret()
           select new MountedVolume(pod, volume, path, version),
    ];

    /// <summary>Rewrites a volume that is out of date, unless it has been written since the round began.</summary>
    private async Task UpdateAsync(
        MountedVolume target, Dictionary<SourceName, SourceData?> sources, CancellationToken cancellationToken)
    {
        var (pod, volume, path, version) = target;
        var volumeLock = new PodDirectory(data, pod.Metadata.Uid).VolumeLock;
        var tokens = await TokenVolumes.FilesOfAsync(pod, volume, reader.Tokens, cancellationToken);
        var files = await FilesOfAsync(pod, volume, sources, tokens.Files, cancellationToken);
        lock (volumeLock)
        {
            if (_verified.IsCurrent(path, files))
            {
                if (ReferenceEquals(volume, TokenVolumes.Default)) _refreshAt[path] = tokens.RefreshAt;
                return;
            }
        }

        // Read a changed object again for this pod to update its offline cache. Otherwise an outage would
        // restore the old content.
        files = await FilesOfAsync(pod, volume, [], tokens.Files, cancellationToken);
        lock (volumeLock)
        {
            if (!Directory.Exists(path) || AtomicWriter.VersionOf(path) != version) return;
            AtomicWriter.Write(path, files, pod.Spec.SecurityContext?.FsGroup);
        }
    }

    /// <param name="sources">The objects read so far. Missing ones are read and added.</param>
    private async Task<Dictionary<string, VolumeFile>> FilesOfAsync(
        Pod pod, Volume volume, Dictionary<SourceName, SourceData?> sources,
        List<KeyValuePair<string, VolumeFile>> tokens, CancellationToken cancellationToken)
    {
        foreach (var name in ProjectedFiles.SourcesOf(volume).Where(name => !sources.ContainsKey(name)))
        {
            sources[name] = await reader.ReadAsync(pod, name, cancellationToken);
        }

        return ProjectedFiles.Of(pod, volume, node(), sources, tokens);
    }

    private void Report(Pod pod, string message) => journal.RecordEvent(
        pod, pod.Spec.InitContainers.Length, "Warning", "FailedMount", $"{message}; the volume keeps its files");

    private readonly record struct MountedVolume(Pod Pod, Volume Volume, string Path, string? Version);
}
