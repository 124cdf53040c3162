using System.Collections.Concurrent;
using ControlPlane.Agent.Lifecycle;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Runtimes.Containers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Agent.Usage;

/// <summary>Samples the host and its containers into the history, and persists that. Not thread-safe.</summary>
/// <param name="data">The agent's data directory.</param>
internal sealed class UsageRecorder(UsageHistoryStore history, PodRunner runner, IHostRuntime runtime, string node,
    string data, TimeSpan interval, TaskSupervisor tasks, TimeProvider time, ILogger logger)
    : IAgentComponent, IAsyncDisposable
{
    // The file is rewritten whole, so a large one is saved less often. A crash loses what came after the last save.
    private const int SavedBytesPerSecond = 1024, SaveSecondsMax = 600;

    // An owner reference can be any text, and is read for every sample.
    private const int NameLengthMax = 253;

    private readonly string _path = Path.Combine(data, "usage-history");
    private readonly ConcurrentQueue<(Pod Pod, int Index, ContainerTermination End, bool IsStopping)> _exits = new();
    private Dictionary<(string Uid, int Container, int Attempt), SessionSample> _runs = [];
    private HostSample? _before;
    private TimeSpan _saveAt;

    // In Unix seconds, the end of the previous agent's history and the time of the last sample.
    private long _loadedUntil;
    private long _sampledAt;

    public required AppUsageRecorder Apps { get; init; }

    public void Start()
    {
        Load();
        tasks.Every("usage-history", interval, Sample);
    }

    /// <summary>Queues the runs that have exited between two states of a pod. Thread-safe.</summary>
    public void Observe(Pod pod, PodState? before, PodState after)
    {
        foreach (var (index, container) in after.Containers.Index())
        {
            if (container.LastEnd is not { StartedAt: not null } end) continue;
            if (end.Attempt == before?.Containers.ElementAtOrDefault(index)?.LastEnd?.Attempt) continue;
            var isUnneededSidecar = PodStateMachine.IsSidecar(pod, index) && PodStateMachine.IsFinished(pod, after);
            _exits.Enqueue((pod, index, end, after.Stop is not null || isUnneededSidecar));
        }
    }

    /// <summary>Loads the history of the previous agent.</summary>
    private void Load()
    {
        try
        {
            var all = File.Exists(_path) ? UsageHistoryFormat.Decode(File.ReadAllBytes(_path), node) : [];
            all.ForEach(history.Add);
            _loadedUntil = all.SelectMany(one => one.Samples).Max(one => (long?)one.Time + one.Seconds) ?? 0;
        }
        catch (Exception failure) when (failure is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            logger.LogWarning("cannot read {Path}: {Reason}; starting with an empty history", _path, failure.Message);
        }
    }

    /// <summary>Records the usage since the previous call.</summary>
    private void Sample()
    {
        RecordExits();
        var before = _before;
        var host = HostSample.Read(runner.Actors, runtime);
        var now = _sampledAt = time.GetUtcNow().ToUnixTimeSeconds();
        Apps.BeginRound(time.GetUtcNow());
        var runs = new Dictionary<(string, int, int), SessionSample>();
        foreach (var actor in runner.Actors)
        {
            foreach (var (index, attempt) in actor.Running())
            {
                var pod = actor.Pod;
                var run = (actor.Uid, index, attempt);
                if (runtime.SessionOf(pod, index, attempt) is not { } pid
                    || !host.Sessions.TryGetValue(pid, out var used))
                {
                    continue;
                }

                runs[run] = used;
                var isKnown = _runs.TryGetValue(run, out var earlier);

                // Until a run is sampled, its peak stays in the kernel.
                if (before is null || (!isKnown && used.Started < before.At)) continue;
                var bytes = Math.Max(used.MemoryBytes, runtime.MeterOf(pod, index, attempt)?.ResetPeak() ?? 0);
                var sample = isKnown
                    ? SampleOf(used.CpuSince(earlier), before.At, bytes)
                    : SampleOf(used.TotalCpu, used.Started, bytes);
                Add(pod, index, sample);
                Apps.Add(pod, sample);
            }
        }

        _before = host;
        _runs = runs;
        if (before is null) return;
        history.Add(new() { Node = node, Samples = [SampleOf(host.Busy - before.Busy, before.At, host.MemoryBytes)] });
        if (host.At >= _saveAt) _saveAt = host.At + Save();

        UsageSample SampleOf(TimeSpan cpu, TimeSpan since, long memoryBytes)
        {
            var window = Math.Max(1, (host.At - since).TotalSeconds);
            var seconds = (int)Math.Round(window);
            var milli = (int)Math.Max(0, cpu.TotalMilliseconds / window);
            return new(now - seconds, seconds, milli, milli, memoryBytes);
        }
    }

    /// <summary>Records the last seconds of the runs that have exited, with the mean CPU usage of each.</summary>
    private void RecordExits()
    {
        while (_exits.TryDequeue(out var exit))
        {
            var (pod, index, end, isStopping) = exit;
            var isOomKilled = end.Reason == "OOMKilled";
            var hasFailed = isOomKilled || (end.Reason == "Error" && !isStopping);
            var finished = end.FinishedAt.ToUnixTimeSeconds();
            if (end.Usage is null && (!hasFailed || finished < _loadedUntil)) continue;

            // containerd removes a cgroup before the agent sees the exit.
            var limitBytes = ContainerResources.LimitsOf(pod, pod.Spec.ContainerAt(index)).MemoryBytes;
            var peakBytes = end.Usage?.PeakBytes ?? (isOomKilled ? limitBytes : 0);
            var lastBytes = _runs.GetValueOrDefault((pod.Metadata.Uid, index, end.Attempt)).MemoryBytes;
            var lifetime = Math.Max(1, (end.FinishedAt - end.StartedAt!.Value).TotalSeconds);
            var milli = (int)((end.Usage?.CpuTime.TotalMilliseconds ?? 0) / lifetime);
            var start = Math.Max(_sampledAt, finished - (long)Math.Min(lifetime, interval.TotalSeconds));
            var seconds = (int)Math.Max(1, finished - start);
            Add(pod, index, new(start, seconds, milli, milli, Math.Max(peakBytes, lastBytes))
            {
                OomKilled = isOomKilled,
                Failed = hasFailed,
            });
        }
    }

    private void Add(Pod pod, int container, UsageSample sample) => history.Add(new()
    {
        Node = node,
        Namespace = pod.Metadata.Namespace,
        Pod = pod.Metadata.Name,
        PodUid = pod.Metadata.Uid,
        Container = pod.Spec.ContainerAt(container).Name,
        Workload = WorkloadOf(pod),
        Samples = [sample],
    });

    public ValueTask DisposeAsync()
    {
        if (_before is null) return ValueTask.CompletedTask;
        RecordExits();
        Apps.Flush(time.GetUtcNow());
        Save();
        return ValueTask.CompletedTask;
    }

    /// <summary>See <see cref="UsageSeries.Workload"/>.</summary>
    private static string? WorkloadOf(Pod pod)
    {
        if (pod.Metadata.ControllerRef is not { } owner) return null;
        var suffix = $"-{pod.Metadata.Labels?.GetValueOrDefault("pod-template-hash")}";
        var name = Excerpt.Of(owner.Name, NameLengthMax);
        return owner.Kind == "ReplicaSet" && name.EndsWith(suffix, StringComparison.Ordinal)
            ? $"Deployment/{name[..^suffix.Length]}" : $"{Excerpt.Of(owner.Kind, NameLengthMax)}/{name}";
    }

    /// <returns>The time until the next save.</returns>
    private TimeSpan Save()
    {
        var now = time.GetUtcNow().ToUnixTimeSeconds();
        history.Compact(now);
        var bytes = UsageHistoryFormat.Encode(
            history.Read(new() { OfNodes = true }, now).Concat(history.Read(new(), now)));
        try
        {
            AtomicFile.Write(_path, bytes, AtomicFile.OwnerOnly, Durability.ProcessCrash);
            return Saturating.Seconds(Math.Min(bytes.Length / SavedBytesPerSecond, SaveSecondsMax));
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            logger.LogWarning("cannot save the usage history: {Reason}; it is kept in memory", failure.Message);
            return Saturating.Seconds(SaveSecondsMax);
        }
    }
}
