using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.HorizontalPodAutoscalers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.HorizontalPodAutoscalers;

/// <summary>Pod resource usage from <c>metrics.k8s.io</c>.</summary>
internal sealed class PodMetricsSnapshot
{
    public static readonly ResourceDescriptor Resource =
        KindTable.Served.Get(new("metrics.k8s.io", "v1beta1", "PodMetrics"));

    // The CPU initialization period, as in Kubernetes. During it, a pod's CPU usage counts only after the pod has been
    // ready for a full window, because startup uses more CPU than steady state.
    private static readonly TimeSpan CpuInitializationPeriod = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan InitialReadinessDelay = TimeSpan.FromSeconds(30);

    private readonly Dictionary<string, Sample> _byPod = new(StringComparer.Ordinal);

    /// <summary>The error from fetching the metrics, or null on success.</summary>
    public string? Failure { get; private init; }

    public static PodMetricsSnapshot None(string failure) => new() { Failure = failure };

    /// <param name="documents">PodMetrics objects.</param>
    public static PodMetricsSnapshot From(IEnumerable<JsonObject> documents)
    {
        var metrics = new PodMetricsSnapshot();
        foreach (var document in documents)
        {
            document.TryGetTime(out var at, "timestamp");
            _ = GoDuration.TryParse(document.Text("window"), out var window);
            metrics._byPod[document.Text("metadata", "name")] = new(at, window, [.. document.Items("containers")]);
        }

        return metrics;
    }

    /// <summary>Returns each pod's sample for a metric, skipping terminating and finished pods.</summary>
    /// <exception cref="MetricException">A pod has no request for the resource.</exception>
    public List<MeasuredPod> Measure(IEnumerable<Pod> pods, ResourceMetric metric, DateTimeOffset now)
    {
        var without = $"unable to get metrics for resource {metric.Name}: ";
        if (Failure is not null)
        {
            throw new MetricException($"{without}unable to fetch metrics from resource metrics API: {Failure}");
        }

        if (_byPod.Count == 0) throw new MetricException($"{without}no metrics returned from resource metrics API");
        var isPercentage = metric.Target?.AverageUtilization is not null;
        var measured = new List<MeasuredPod>();
        foreach (var pod in pods)
        {
            if (!pod.IsAlive) continue;
            var requested = isPercentage ? RequestOf(pod, metric) : 0;
            var sample = _byPod.GetValueOrDefault(pod.Metadata.Name);
            var isStarting = pod.Status.Phase is null or PodPhase.Pending
                || (sample is not null && metric.Name == "cpu" && IsStarting(pod, sample, now));
            measured.Add(new(!isStarting, sample?.UsedMilli(metric), requested));
        }

        return measured;
    }

    private static bool IsStarting(Pod pod, Sample sample, DateTimeOffset now)
    {
        var ready = pod.Status.Conditions.FirstOrDefault(condition => condition.Type == "Ready");
        if (ready?.LastTransitionTime is not { } transitionTime || pod.Status.StartTime is not { } started) return true;
        return now - started < CpuInitializationPeriod
            ? !ready.IsTrue || sample.At - transitionTime < sample.Window
            : !ready.IsTrue && transitionTime - started < InitialReadinessDelay;
    }

    private static long RequestOf(Pod pod, ResourceMetric metric)
    {
        if (metric.Container is null && pod.Spec.Resources?.Requests?.GetValueOrDefault(metric.Name) is { } podLevel
            && Quantity.TryParse(podLevel, out var total) && total > Quantity.Zero)
        {
            return Math.Max(1, total.MilliValue);
        }

        var sum = Quantity.Zero;
        var sidecars = pod.Spec.InitContainers.Where(container => container.RestartPolicy == "Always");
        foreach (var container in pod.Spec.Containers.Concat(sidecars))
        {
            if (metric.Container is { } name && container.Name != name) continue;
            if (container.Resources?.Requests?.GetValueOrDefault(metric.Name) is not { } text
                || !Quantity.TryParse(text, out var request) || request <= Quantity.Zero)
            {
                throw new MetricException(
                    $"missing request for {metric.Name} in container {container.Name} of Pod {pod.Metadata.Name}");
            }

            sum += request;
        }

        return sum > Quantity.Zero
            ? Math.Max(1, sum.MilliValue)
            : throw new MetricException($"container {metric.Container} is not in Pod {pod.Metadata.Name}");
    }

    private sealed record Sample(DateTimeOffset At, TimeSpan Window, List<JsonObject> Containers)
    {
        /// <summary>Returns null if the container has no metrics.</summary>
        public long? UsedMilli(ResourceMetric metric)
        {
            var counted = Containers.Where(one => metric.Container is null || one.Text("name") == metric.Container)
                .Select(one => Quantity.TryParse(one.Text("usage", metric.Name), out var used) ? used : (Quantity?)null)
                .ToList();
            if (counted.Count == 0 || counted.Contains(null)) return null;
            return counted.Aggregate(Quantity.Zero, (sum, used) => sum + used!.Value).MilliValue;
        }
    }
}

/// <summary>A metric could not be evaluated. The message matches that of Kubernetes.</summary>
internal sealed class MetricException(string message) : Exception(message)
{
    public static MetricException NoPods() => new("no pods returned by selector while calculating replica count");

    public static MetricException NoReadyPods() =>
        new("did not receive metrics for targeted pods (pods might be unready)");
}
