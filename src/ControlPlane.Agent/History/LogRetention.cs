using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Logs;
using ControlPlane.Agent.Pods;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Selectors;
using ControlPlane.Client.Informers;

namespace ControlPlane.Agent.History;

/// <summary>Adds each run that ends to the <see cref="HistoryStore"/>, and deletes logs from it. Thread-safe.</summary>
/// <param name="exports">The copies for log shippers, or null.</param>
internal sealed class LogRetention(HistoryStore store, RetentionPolicy policy, string data, LogDirectory? exports,
    IResourceClient client, TaskSupervisor tasks, TimeProvider time) : IAgentComponent
{
    private const string TaskName = "log-retention";

    // Just above DiskPressure, and below the level at which unused images go.
    private const double FreeFractionMin = 0.12;

    // Below this, running logs return to the usual limit, before any image or retained log is deleted.
    private const double RoomFraction = 0.15;

    // Half of that limit.
    private const long BusyBytesMin = 32 << 20;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    // False until the API responds, so that the runs that ended with a reboot are retained.
    private volatile bool _isDisabled;

    /// <summary>Set before the start.</summary>
    public PodRunner? Pods { get; set; }

    public void Start()
    {
        tasks.ForEach(TaskName, [store], _ => data, one => one.Load());
        tasks.Every(TaskName, Interval, Prune);
    }

    public Task ServeAsync(CancellationToken stopping)
    {
        tasks.Run("log-erasure", FollowClusterAsync);
        return Task.CompletedTask;
    }

    /// <summary>See <see cref="PodRunner.OnCommitted"/>. A failure does not affect the pod.</summary>
    public void Observe(Pod pod, PodState? previous, PodState state)
    {
        if (_isDisabled) return;
        tasks.ForEach(TaskName, PodRun.AllOf(data, pod, state), run => run.Id, run =>
        {
            // A pod that has run may be from an earlier namespace of this name.
            if (!run.HasEnded && !run.Directory.HasRun()
                && store.FindNamespace?.Invoke(pod.Metadata.Namespace!) is { } identity
                && pod.Metadata.CreationTimestamp >= identity.CreatedAt && run.Directory.LoadNamespaceUid() is null)
            {
                run.Directory.SaveNamespaceUid(identity.Uid);
            }

            var isNewEnd = run.End is { } end && end != previous?.Containers.ElementAtOrDefault(run.Index)?.LastEnd;
            if (isNewEnd && store.Find(run.Id) is null) store.Add(run.Describe(), run.Stem);
        });
    }

    /// <summary>Returns a namespace's logs, in pods' directories and in the store, each once.</summary>
    public IEnumerable<StoredLog> LogsOf(string @namespace)
    {
        // The pods first, so that a run that moves to the store meanwhile is not missed.
        var present = Runs().Where(run => run.Pod.Metadata.Namespace == @namespace).Select(Describe).ToList();
        return present.UnionBy(store.All().Where(log => log.Namespace == @namespace), log => log.Id);
    }

    /// <summary>Deletes the logs of ended runs, also those of existing pods, while the disk is low.</summary>
    /// <returns>False if the disk is still low, and no further log may go.</returns>
    public bool TryReclaim(Func<bool> isLow)
    {
        if (!isLow()) return true;
        var ended = Runs().Where(run => run.HasEnded && File.Exists(run.Stem + ".log")).ToDictionary(run => run.Id);
        var logs = ended.Values.Select(Describe).UnionBy(store.All(), log => log.Id);
        foreach (var victim in policy.Expendable(logs))
        {
            tasks.ForEach(TaskName, [victim], log => log.Id, Evict);
            if (!isLow()) return true;
        }

        return false;

        void Evict(StoredLog log)
        {
            if (ended.TryGetValue(log.Id, out var run))
            {
                LogFiles.Delete(run.Stem);
                exports?.DeleteRun(run.Pod, run.Container.Name, run.Attempt);
            }

            store.Evict(log);
        }
    }

    private static NamespaceIdentity? IdentityOf(ResourceObject? found) =>
        found?.As<Namespace>().Metadata is { } metadata
            ? new(metadata.Uid, metadata.CreationTimestamp) : null;

    private StoredLog Describe(PodRun run) => (store.Find(run.Id) ?? run.Describe()) with { PodStem = run.Stem };

    private IEnumerable<PodRun> Runs() =>
        Pods!.Actors.SelectMany(actor => actor.State is { } state ? PodRun.AllOf(data, actor.Pod, state) : []);

    private void Prune()
    {
        var expired = _isDisabled ? store.All() : policy.Expired(store.All(), time.GetUtcNow());
        tasks.ForEach(TaskName, expired, log => log.Id, store.Delete);
        var disk = new DriveInfo(data);
        var running = ExtendBusyLogs(hasRoom: !_isDisabled && disk.AvailableFreeSpace > disk.TotalSize * RoomFraction);
        var excess = policy.Excess([.. store.All(), .. running]).Except(running);
        tasks.ForEach(TaskName, excess, log => log.Id, store.Evict);
        TryReclaim(() => disk.AvailableFreeSpace < disk.TotalSize * FreeFractionMin || Inodes.Of(data).AreLow);
    }

    // Returns the logs that have an allowance. They count against their namespace's share, as its newest.
    private List<StoredLog> ExtendBusyLogs(bool hasRoom)
    {
        // A log counts as ephemeral storage, so a longer one would get a pod with such a limit evicted.
        var busy = Runs().Where(run => !run.HasEnded && LogFiles.SizeOf(run.Stem) > BusyBytesMin)
            .Where(run => !PodTotals.Limits(run.Pod.Spec).ContainsKey("ephemeral-storage")).ToList();
        var extended = new List<StoredLog>();
        tasks.ForEach(TaskName, busy, run => run.Id, run =>
        {
            var namespaceCount = busy.Count(other => other.Pod.Metadata.Namespace == run.Pod.Metadata.Namespace);
            var allowanceBytes = hasRoom ? policy.AllowanceFor(namespaceCount, busy.Count) : 0;
            LogRotator.SetAllowance(run.Stem, allowanceBytes);
            var log = run.Describe();
            extended.Add(log with { To = time.GetUtcNow(), SizeBytes = Math.Min(log.SizeBytes, allowanceBytes) });
        });
        return extended;
    }

    private async Task FollowClusterAsync(CancellationToken cancellationToken)
    {
        await using var informers = new InformerGroup(client, time);
        var switches = informers.WatchSettings();
        await informers.WhenSynced(cancellationToken);
        Informer? namespaces = null;
        while (true)
        {
            _isDisabled = !switches.Settings().IsEnabled(ClusterFeature.LogRetention);
            if (_isDisabled)
            {
                store.FindNamespace = null;
            }
            else
            {
                var known = namespaces ??= informers.Watch(Namespace.Resource, isRelevant: _ => false);
                await known.WhenSynced(cancellationToken);
                store.FindNamespace = name => IdentityOf(known.Cache.Get(null, name));
                await EraseAsync(store.FindNamespace, cancellationToken);
            }

            await informers.WaitAsync(Interval, cancellationToken);
        }
    }

    private async Task EraseAsync(Func<string, NamespaceIdentity?> findCached, CancellationToken cancellationToken)
    {
        foreach (var logs in store.All().GroupBy(log => log.Namespace))
        {
            var cached = findCached(logs.Key);
            if (logs.All(log => log.BelongsTo(cached))) continue;
            try
            {
                // The cache may not have a new namespace yet. Agents may list namespaces, but not get one.
                var query = new ListQuery(null, null, FieldSelector.ForName(logs.Key));
                var listed = await client.ListAsync(Namespace.Resource, query, cancellationToken);
                var current = listed.Items is [var found] ? IdentityOf(found) : null;
                tasks.ForEach(TaskName, logs.Where(log => !log.BelongsTo(current)), log => log.Id, store.Delete);
            }
            catch (Exception outage) when (outage is ApiException or HttpRequestException or IOException)
            {
                // The next round asks again.
                return;
            }
        }
    }
}
