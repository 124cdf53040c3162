using System.Globalization;
using ControlPlane.Controllers.Scheduling.State;
using ControlPlane.Scheduler.Preemption;
using ControlPlane.Scheduler.Queues;
using ControlPlane.Scheduler.Rounds;
using Amounts = System.Collections.Generic.Dictionary<int, System.Int128>;

namespace ControlPlane.Controllers.Scheduling.Status;

/// <summary>A snapshot of each queue's entitlement and of the pods that borrow beyond it.</summary>
/// <remarks>It covers regular capacity, or revocable capacity while the node table shares that.</remarks>
internal sealed class QueueShares
{
    private readonly ClusterState _state;
    private readonly Dictionary<PodQueue, Coverage<ScheduledPod>> _coverages = [];
    private ILookup<QueueNode, (int Resource, double Share)>? _caps;

    public QueueShares(ClusterState state)
    {
        _state = state;
        var tree = state.Queues.Tree;
        var unmet = UnmetOf(state);
        foreach (var queue in state.Queues.All)
        {
            if (queue.Node is not { } node) continue;
            var demand = Demands[node] = tree.UsageOf(node);
            foreach (var (wanted, count) in unmet[queue].Where(one => one.Class.FitsEmptyNode(state.Nodes)))
            {
                foreach (var (resource, amount) in wanted.Requests) Count(demand, resource, count * (Int128)amount);
            }

            // Exclude pods that fit on no node, which would otherwise withhold capacity from pods that can use it.
            foreach (var (resource, amount) in queue.Requested(state.Nodes)) Count(demand, resource, amount);
        }

        // A terminating pod's replacement is already pending, so count the two as one demand.
        foreach (var pod in state.Terminating)
        {
            if (pod.Queue.Node is not { } node) continue;
            foreach (var (resource, amount) in pod.Class.Requests)
            {
                if (!state.Nodes.IsHostPort(resource)) Count(Demands[node], resource, -amount);
            }
        }

        Entitled = Entitlement.Of(tree, Demands);

        static void Count(Amounts sum, int resource, Int128 change) =>
            sum[resource] = sum.GetValueOrDefault(resource) + change;
    }

    /// <summary>Each queue's used plus pending resources, excluding its child queues.</summary>
    public Dictionary<QueueNode, Amounts> Demands { get; } = [];

    /// <summary>
    /// The granted fraction of each demand, and its dominant share. Queues without demand are omitted.
    /// </summary>
    public Dictionary<QueueNode, (double Part, double Share)> Entitled { get; }

    /// <summary>The cached results of victim searches.</summary>
    public PreemptionCache Memory { get; } = new();

    /// <summary>Whether any queue has pods that borrow.</summary>
    public bool HaveBorrowers =>
        _state.Queues.All.Any(queue => queue.Assigned.Count > 0 && Of(queue)?.HasBorrowers == true);

    /// <summary>Returns null if the queue is not in the tree.</summary>
    public Coverage<ScheduledPod>? Of(PodQueue queue)
    {
        if (queue.Node is not { } node) return null;
        if (!_coverages.TryGetValue(queue, out var coverage))
        {
            if (_state.IsolatesTenants) _caps ??= CoverageCaps.Of(_state.Queues.Tree, Demands, Entitled);
            coverage = new(_state.Queues.Tree, node, Entitled.GetValueOrDefault(node).Share, queue.Assigned
                .Where(pod => !pod.IsTerminating && IsShared(pod))
                .Select(pod => (pod, pod.Class, pod.Priority)), _caps?[node]);
            _coverages.Add(queue, coverage);
        }

        return coverage;
    }

    /// <summary>
    /// Returns whether a pending pod's queue already has its entitlement while other queues need the rest.
    /// </summary>
    public bool HasShareWithout(ScheduledPod pod) => Entitled.Count > 1 && pod.Class.FitsEmptyNode(_state.Nodes)
        && Of(pod.Queue)?.PreemptorOf(pod.Class, pod.Priority).IsCovered == false;

    /// <summary>Formats a share as a percentage, such as <c>24.2%</c>.</summary>
    public static string Percent(double share) =>
        (share * 100).ToString("0.#", CultureInfo.InvariantCulture) + "%";

    /// <summary>Records that a pod has preempted others since the snapshot was taken.</summary>
    public void Replace(IEnumerable<ScheduledPod> victims, ScheduledPod preemptor)
    {
        var known = _coverages.GetValueOrDefault(preemptor.Queue);
        var own = victims.Where(pod => pod.Queue == preemptor.Queue && IsShared(pod))
            .Select(pod => (pod.Class, pod.Priority));
        if (known?.TryReplace(own, preemptor.Class, preemptor.Priority) == true) return;
        // The set of borrowing pods may have changed.
        _coverages.Remove(preemptor.Queue);
        Memory.Clear();
    }

    /// <summary>Returns whether a pod runs on the kind of capacity that this snapshot covers.</summary>
    public bool IsShared(ScheduledPod pod) => pod.Class.IsRevocable == _state.Nodes.SharesRevocable;

    // The demand besides the regular requests of pending pods.
    private static ILookup<PodQueue, (PodClass Class, int Count)> UnmetOf(ClusterState state) =>
        state.Nodes.SharesRevocable
            ? state.Revocable.Queues.SelectMany(queue => state.Revocable.CandidatesOf(queue, _ => true))
                .CountBy(pod => (pod.Queue, pod.Class))
                .ToLookup(one => one.Key.Queue, one => (one.Key.Class.AsRevocable(state.Nodes), one.Value))
            : state.Demanding.ToLookup(
                one => state.Queues.Of(one.Name.Namespace!), one => (one.DemandUnit, one.DemandCount));
}
