using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace ControlPlane.Controllers.Runtime;

/// <summary>The metrics of one controller, with controller-runtime's names. Dispose it when its term ends.</summary>
internal sealed class ControllerMetrics : IDisposable
{
    public static readonly Meter Meter = new("ControlPlane.Controllers");

    private static readonly ConcurrentDictionary<ControllerMetrics, Func<int>> Queues = new();

    private static readonly Counter<long> Errors = Meter.CreateCounter<long>(
        "controller_runtime_reconcile_errors_total", null, "Reconciles that threw or had a write rejected.");

    private static readonly Histogram<double> Durations = Meter.CreateHistogram<double>(
        "controller_runtime_reconcile_time_seconds", null, "The duration of reconciles, including their writes.");

    private readonly KeyValuePair<string, object?> _label;

    static ControllerMetrics() => Meter.CreateObservableGauge("workqueue_depth",
        () => Queues.Select(queue =>
            new Measurement<int>(queue.Value(), KeyValuePair.Create("name", queue.Key._label.Value))),
        null, "The keys that wait for a worker.");

    /// <param name="depth">Returns the length of the work queue, on any thread.</param>
    public ControllerMetrics(string name, Func<int> depth)
    {
        _label = new("controller", name);
        Queues[this] = depth;
        // rate() misses the first increment of a series that starts at 1.
        Errors.Add(0, _label);
    }

    /// <param name="startedAt">From <see cref="Stopwatch.GetTimestamp"/>.</param>
    public void Record(long startedAt) => Durations.Record(Stopwatch.GetElapsedTime(startedAt).TotalSeconds, _label);

    public static void CountError(string controller) =>
        Errors.Add(1, new KeyValuePair<string, object?>("controller", controller));

    public void Dispose() => Queues.TryRemove(this, out _);
}
