using ControlPlane.Agent.History;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Wire;

namespace ControlPlane.Agent.Usage;

/// <summary>Adds up the usage of each app's processes, and stores a line for each minute. Not thread-safe.</summary>
internal sealed class AppUsageRecorder(HistoryStore history)
{
    // An exit is seen once its container runs again, after up to five minutes of back-off. Readers drop repetitions.
    private const int ExitAgeMinutesMax = 6;

    private readonly Dictionary<(string Namespace, string App), Sums> _apps = [];
    private long _minute;

    /// <summary>Starts a round, in which each container is added once. Stores a minute that has ended.</summary>
    public void BeginRound(DateTimeOffset now)
    {
        if (AppSample.MinuteOf(now) != _minute) Flush(now);
        _minute = AppSample.MinuteOf(now);
        foreach (var sums in _apps.Values) sums.RoundBytes = 0;
    }

    public void Add(Pod pod, UsageSample sample)
    {
        // A database has no process label, and a build no controller.
        if (pod.Metadata is not { Labels: { } labels, ControllerRef: not null }) return;
        if (labels.GetValueOrDefault(AppLabels.Process) is not { } process) return;
        if (labels.GetValueOrDefault(AppLabels.App) is not { Length: > 0 } app) return;

        var key = (pod.Metadata.Namespace!, app);
        if (!_apps.TryGetValue(key, out var sums)) _apps[key] = sums = new();
        sums.CpuMilliseconds += (long)sample.CpuMilli * sample.Seconds;
        sums.RoundBytes += sample.MemoryBytes;
        sums.PeakBytes = Math.Max(sums.PeakBytes, sums.RoundBytes);

        var limitBytes = PodTotals.Limits(pod.Spec).GetValueOrDefault("memory").Value;
        var largest = sums.Processes.GetValueOrDefault(process);
        if (sample.MemoryBytes >= largest.PeakBytes) sums.Processes[process] = (sample.MemoryBytes, limitBytes);
        foreach (var status in pod.Status.ContainerStatuses)
        {
            if (status.LastState.Terminated is not { FinishedAt: { } time } end) continue;
            var minute = AppSample.MinuteOf(time);
            if (_minute - minute > ExitAgeMinutesMax) continue;
            long[] values = [time.Second, (uint)end.ExitCode, end.Reason == "OOMKilled" ? 1 : 0];
            sums.Exits.Add(new AppSample(AppSample.ExitPrefix + process, minute, values).Format());
        }
    }

    public void Flush(DateTimeOffset now)
    {
        try
        {
            foreach (var ((@namespace, app), sums) in _apps)
            {
                var sample = new AppSample(AppSample.Usage, _minute, [sums.CpuMilliseconds, sums.PeakBytes]);
                List<string> lines = [sample.Format(), .. sums.Exits];
                foreach (var (process, (peakBytes, limitBytes)) in sums.Processes)
                {
                    var memory = new AppSample(AppSample.MemoryPrefix + process, _minute, [peakBytes, limitBytes]);
                    lines.Add(memory.Format());
                }

                history.Append(@namespace, app, HistoryQuery.Metrics, [.. lines.Select(line => (now, line))]);
            }
        }
        catch (IOException)
        {
            // A full disk leaves a gap in the charts, and must not stop the sampling that reclaiming needs.
        }

        _apps.Clear();
    }

    private sealed class Sums
    {
        /// <summary>The largest container of each process. A limit of 0 is none.</summary>
        public Dictionary<string, (long PeakBytes, long LimitBytes)> Processes { get; } = [];

        public HashSet<string> Exits { get; } = [];

        public long CpuMilliseconds { get; set; }

        public long RoundBytes { get; set; }

        public long PeakBytes { get; set; }
    }
}
