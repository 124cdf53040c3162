using ControlPlane.Agent.Usage;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Prediction;

namespace ControlPlane.Agent.Reclaim;

/// <summary>The demand of a node's regular pods for one resource, in millicores or bytes.</summary>
/// <param name="Peak">The predicted peak.</param>
/// <param name="Current">The usage in the latest period.</param>
internal readonly record struct ResourceForecast(long Requested, long Peak, long Current)
{
    public long Idle => Math.Max(0, Requested - Peak);
}

/// <summary>Applies <see cref="PeakPredictor"/> to the history of the pods that are on a node now.</summary>
internal sealed record NodeForecast(ResourceForecast Cpu, ResourceForecast Memory)
{
    /// <summary>The length of a predictor's period, which is also the history that a pod needs to lend.</summary>
    public const int SamplesPerPeriod = 30;

    /// <param name="pods">The regular pods that hold resources.</param>
    /// <param name="now">Unix seconds.</param>
    public static NodeForecast Of(IEnumerable<Pod> pods, UsageHistoryStore history, long now, int periodSeconds)
    {
        var histories = pods.Select(pod => HistoryOf(pod, history, now, periodSeconds)).ToList();
        return new(Predict(histories.ConvertAll(one => one.Cpu)), Predict(histories.ConvertAll(one => one.Memory)));
    }

    private static ResourceForecast Predict(List<PodHistory> pods) => new(pods.Sum(pod => pod.Request),
        PeakPredictor.Predict(pods), pods.Sum(pod => pod.Usage.Take(2).FirstOrDefault(used => used >= 0)));

    private static (PodHistory Cpu, PodHistory Memory) HistoryOf(
        Pod pod, UsageHistoryStore history, long now, int period)
    {
        var cpu = new long[PeakPredictor.WindowPeriods];
        var memory = new long[PeakPredictor.WindowPeriods];
        Array.Fill(cpu, -1);
        Array.Fill(memory, -1);
        var lends = Reclaiming.Lends(pod);
        var requests = PodTotals.Requests(pod.Spec);
        var requestedBytes = requests.GetValueOrDefault("memory").Value;
        var since = ((now / period) - cpu.Length + 1) * period;
        foreach (var container in pod.Spec.Containers.Concat(
            pod.Spec.InitContainers.Where(init => init.RestartPolicy == "Always")))
        {
            var samples = history.Read(pod.Metadata.Uid, container.Name, since, period);
            samples.RemoveAll(sample => sample.Time > now);

            // Only recent samples count as a history, so after a long gap the pod counts as new again.
            lends &= samples.Where(sample => sample.Time >= now - (3 * period)).Sum(sample => sample.Seconds) >= period;
            foreach (var sample in samples)
            {
                var age = (now / period) - (sample.Time / period);

                // A start-up burst in the last seconds of a period must not count as that period's mean for hours.
                var seconds = sample == samples[^1] ? sample.Seconds : Math.Max(sample.Seconds, period);
                cpu[age] = Math.Max(0, cpu[age]) + ((long)sample.CpuMilli * sample.Seconds / seconds);

                // A container that was OOM-killed needed more than it got.
                memory[age] = Math.Max(Math.Max(0, memory[age]) + sample.MemoryBytes,
                    sample.OomKilled ? requestedBytes : 0);
            }
        }

        return (new(requests.GetValueOrDefault("cpu").MilliValue, cpu, lends),
            new(requestedBytes, memory, lends));
    }
}
