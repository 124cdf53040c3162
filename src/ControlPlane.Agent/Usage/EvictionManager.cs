using ControlPlane.Agent.History;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Nodes;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Volumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Usage;

/// <summary>
/// Node-pressure eviction: evicts one pod at a time while the host is low on memory or disk, to protect the other pods
/// and the agent.
/// </summary>
/// <param name="data">The agent's data directory.</param>
/// <param name="freeMinBytes">The eviction thresholds.</param>
internal sealed class EvictionManager(PodRunner runner, IHostRuntime runtime, IUsageMeter meter, LogRetention logs,
    string data, (long Memory, long Disk) freeMinBytes, TaskSupervisor tasks,
    TimeProvider time, ILogger logger) : IAgentComponent
{
    private const string TaskName = "eviction";

    // Evicting a pod with less excess usage would not help, since something else is filling the host.
    private const long ExcessMinBytes = 32 << 20;

    // Like the threshold for bytes, this is far below DiskPressure on a disk of ordinary size.
    private const long FreeInodesMin = 50_000, VictimInodesMin = 1000;

    // About as fast as one core can touch new pages.
    private const double GrowthBytesPerSecond = 2L << 30;

    private static readonly TimeSpan IntervalMin = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan IntervalMax = TimeSpan.FromSeconds(2);

    // Choosing a victim reads every process of the host, so a search that found none is not repeated at once.
    private static readonly TimeSpan SearchInterval = TimeSpan.FromMilliseconds(500);

    public required KeptVolumeCollector KeptVolumes { get; init; }

    // The previous victim has not released its resources yet.
    private bool IsEvicting => runner.Actors.Any(actor => actor.State is { IsEvicted: true, IsOver: false });

    public void Start()
    {
        tasks.Run("memory-eviction", WatchMemoryAsync);
        tasks.Every(TaskName, IntervalMax, CheckDiskAsync);
    }

    /// <summary>Returns a pod's place among the victims of its priority. The lowest is evicted first.</summary>
    internal static int RankOf(Pod pod)
    {
        // A build has a claim too, for its cache.
        if (pod.Spec.RestartPolicy is "Never" or "OnFailure") return 0;
        return pod.Spec.Volumes.Any(volume => volume.PersistentVolumeClaim is not null) ? 2 : 1;
    }

    /// <summary>
    /// Returns the time in which a growing pod could use up the spare memory. The eviction must come first: once the
    /// memory is gone, every process of the host stalls for seconds, until the OOM killer acts.
    /// </summary>
    internal static TimeSpan IntervalFor(long spareBytes) => Saturating.Seconds(
        Math.Clamp(spareBytes / GrowthBytesPerSecond, IntervalMin.TotalSeconds, IntervalMax.TotalSeconds));

    private async Task WatchMemoryAsync(CancellationToken cancellationToken)
    {
        while (true) await Task.Delay(CheckMemory(), time, cancellationToken);
    }

    /// <returns>The time until the next check.</returns>
    private TimeSpan CheckMemory()
    {
        var spareBytes = HostMemory.AvailableBytes() - freeMinBytes.Memory;
        if (spareBytes >= 0 || IsEvicting) return IntervalFor(spareBytes);

        // Borrowers go first, and are already being evicted at this level.
        if (runner.Actors.Any(actor => Reclaiming.IsRevocable(actor.Pod) && actor.Running().Any())) return IntervalMin;
        var used = meter.Read(null).Pods.ToDictionary(
            pod => pod.Uid, pod => pod.Containers.Sum(container => Quantity.Parse(container.Usage.Memory).Value));
        Evict("memory", StopCause.MemoryShort, uid => Math.Max(used.GetValueOrDefault(uid), VolumeBytesOf(uid)));
        return SearchInterval;
    }

    private async Task CheckDiskAsync(CancellationToken cancellationToken)
    {
        if (IsEvicting) return;
        var disk = new DriveInfo(Path.GetFullPath(data));
        var cause = KeptVolumes.Reclaim(ReadScratchUsage);
        if (logs.TryReclaim(() => disk.AvailableFreeSpace < freeMinBytes.Disk || Inodes.Of(data).AreLow)) return;
        if (disk.AvailableFreeSpace < freeMinBytes.Disk)
        {
            var external = await ReadExternalBytesAsync(cancellationToken);
            long BytesOf(string uid) => new PodDirectory(data, uid).UsedBytes() + external.GetValueOrDefault(uid);
            var hasVictim = cause is not null && Evict("ephemeral-storage", StopCause.DiskShort,
                uid => runner.Find(uid)?.Pod.Metadata.Namespace == cause ? BytesOf(uid) : 0);
            if (!hasVictim) Evict("ephemeral-storage", StopCause.DiskShort, BytesOf);
        }
        else if (Inodes.Of(data) is { AreLow: true, Free: < FreeInodesMin } inodes)
        {
            EvictForInodes(inodes);
        }
    }

    // Pods take nothing from volumes that have a disk of their own.
    private List<(string Namespace, long Usage)> ReadScratchUsage(DiskShortage shortage) =>
        !Inodes.AreShared(data, new VolumeDirectories(data).Root) ? [] :
        [
            .. from actor in Candidates()
               let files = new PodDirectory(data, actor.Uid)
               select (actor.Pod.Metadata.Namespace!, shortage.IsOfInodes ? files.UsedInodes() : files.UsedBytes()),
        ];

    /// <returns>The size of containerd's writable layers, by pod UID.</returns>
    private async Task<Dictionary<string, long>> ReadExternalBytesAsync(CancellationToken cancellationToken)
    {
        var sizes = new Dictionary<string, long>();
        await tasks.ForEachAsync(TaskName, Candidates(), actor => actor.Description, async actor =>
        {
            foreach (var (index, attempt) in actor.Running())
            {
                var bytes = await runtime.ExternalBytesAsync(actor.Pod, index, attempt, cancellationToken);
                sizes[actor.Uid] = sizes.GetValueOrDefault(actor.Uid) + bytes;
            }
        });
        return sizes;
    }

    private IEnumerable<PodActor> Candidates() =>
        runner.Actors.Where(actor => actor.State is { IsOver: false, Stop: null } && !IngressProxyPod.Is(actor.Pod));

    // Pods cannot request inodes, so pick the lowest priority, then the most inodes.
    private void EvictForInodes(Inodes inodes)
    {
        var uses = new List<(PodActor Actor, long Count)>();
        tasks.ForEach(TaskName, Candidates(), actor => actor.Description,
            actor => uses.Add((actor, new PodDirectory(data, actor.Uid).UsedInodes())));
        uses.RemoveAll(use => use.Count < VictimInodesMin);

        // Then the files are elsewhere, as in a claim, and evicting every pod would not help.
        var withoutPods = inodes with { Free = inodes.Free + uses.Sum(use => use.Count) };
        if (withoutPods is { AreLow: true, Free: < FreeInodesMin }) return;
        var (victim, count) =
            uses.OrderBy(use => use.Actor.Pod.Spec.Priority ?? 0).ThenByDescending(use => use.Count).First();
        logger.LogWarning("low on inodes: evicting {Pod}, which has {Count} files", victim.Description, count);

        // With a message, a borrower would count as having exceeded its own limit.
        var message = Reclaiming.IsRevocable(victim.Pod) ? null : "The node was low on resource: inodes.";
        runner.Evict(victim, StopCause.DiskShort, message);
    }

    private long VolumeBytesOf(string uid) =>
        runner.Find(uid) is { } actor ? new PodMemory(data, actor.Pod).VolumeBytes : 0;

    // Among pods that exceed their request, pick the lowest priority, then the lowest rank, then the largest excess.
    private bool Evict(string resource, StopCause cause, Func<string, long> usedBytes)
    {
        var excesses = new List<(PodActor Actor, long Bytes)>();
        var running = Candidates();
        tasks.ForEach(TaskName, running, actor => actor.Description, actor => excesses.Add((actor, usedBytes(actor.Uid)
            - (PodTotals.Requests(actor.Pod.Spec).TryGetValue(resource, out var requested) ? requested.Value : 0))));
        var (victim, excessBytes) = excesses.Where(excess => excess.Bytes >= ExcessMinBytes)
            .OrderBy(excess => excess.Actor.Pod.Spec.Priority ?? 0)
            .ThenBy(excess => RankOf(excess.Actor.Pod))
            .ThenByDescending(excess => excess.Bytes).FirstOrDefault();
        if (victim is null) return false;
        logger.LogWarning("low on {Resource}: evicting pod {Namespace}/{Name}, {Size} MiB over its request",
            resource, victim.Pod.Metadata.Namespace, victim.Pod.Metadata.Name, excessBytes >> 20);
        runner.Evict(victim, cause);
        return true;
    }
}
