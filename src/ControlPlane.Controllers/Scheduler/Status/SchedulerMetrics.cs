using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;
using ControlPlane.Scheduling.Holds;
using ControlPlane.Scheduling.State;
using ControlPlane.Scheduling.Status;

namespace ControlPlane.Controllers.Scheduler.Status;

/// <summary>
/// Publishes pending pods and queue shares. The scheduling loop takes the samples, because only it may read its state.
/// </summary>
internal sealed class SchedulerMetrics(TimeProvider time) : IDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);
    private static readonly ConcurrentDictionary<SchedulerMetrics, Sample> Samples = new();

    private static readonly Instrument Pending = Gauge(
        "controlplane_pending_pods", "reason", "Pods that wait for a node.", sample => sample.Pending);

    private (long At, long Version)? _last;

    static SchedulerMetrics()
    {
        Gauge("controlplane_queue_share", "queue", "The queue's dominant share.", sample => sample.Shares);
        Gauge("controlplane_queue_entitlement", "queue", "The queue's fair share.", sample => sample.Entitlements);
    }

    private enum Reason
    {
        QueueMissing,
        NoMatchingNode,
        QueueLimit,
        Gang,
        InsufficientCapacity,
    }

    public void Update(ClusterState state)
    {
        if (!Pending.Enabled) return;
        if (_last is var (at, version) && (version == state.Version || time.GetElapsedTime(at) < Interval)) return;
        _last = (time.GetTimestamp(), state.Version);
        var pending = Enum.GetNames<Reason>().ToDictionary(name => name, _ => 0.0);
        foreach (var ((queue, wanted, isGang), count) in
            state.Waiting.CountBy(pod => (pod.Queue, pod.Class, pod.Unit.IsGang)))
        {
            pending[ReasonOf(state, queue.Node, wanted, isGang).ToString()] += count;
        }

        var tree = state.Queues.Tree;
        var entitled = QueueStatuses.Entitlements(state);
        Samples[this] = new(pending,
            tree.All.ToDictionary(node => node.Name, node => ReservedCapacity.ShareWithout(state, node)),
            tree.All.ToDictionary(
                node => node.Name, node => tree.DominantShareOf(entitled.GetValueOrDefault(node, []))));
    }

    public void Dispose() => Samples.TryRemove(this, out _);

    private static Reason ReasonOf(ClusterState state, QueueNode? queue, PodClass wanted, bool isGang)
    {
        if (queue is null) return Reason.QueueMissing;
        if (!wanted.FitsEmptyNode(state.Nodes)) return Reason.NoMatchingNode;
        if (state.Queues.Tree.FindExceededLimit(queue, wanted.Requests) is not null) return Reason.QueueLimit;
        return isGang ? Reason.Gang : Reason.InsufficientCapacity;
    }

    private static ObservableGauge<double> Gauge(
        string name, string label, string help, Func<Sample, Dictionary<string, double>> select) =>
        ControllerMetrics.Meter.CreateObservableGauge(name, () => Samples.Values.SelectMany(select).Select(
            value => new Measurement<double>(value.Value, new KeyValuePair<string, object?>(label, value.Key))),
            null, help);

    private sealed record Sample(
        Dictionary<string, double> Pending, Dictionary<string, double> Shares, Dictionary<string, double> Entitlements);
}
