using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Scheduling.State;

/// <summary>
/// Turns the agents' reports into the revocable columns of the node table, and decides who may use them (ADR 135).
/// </summary>
internal sealed class RevocablePool(ClusterState state)
{
    private readonly Dictionary<string, RevocableCapacity> _reports = [];

    // When each report was first observed. A node's clock can be ahead, and stored times have only seconds.
    private readonly Dictionary<string, (DateTimeOffset? Time, long Version)> _arrivals = [];

    // A cache of LentOn.
    private readonly Dictionary<string, (long Cpu, long Memory)> _lent = [];

    /// <summary>The time by which reports become stale. If null, none does.</summary>
    public DateTimeOffset? Now { get; set; }

    /// <summary>False if certainly nothing can be borrowed.</summary>
    public bool IsOpen => _reports.Count > 0;

    /// <summary>The queues with pending pods that may borrow.</summary>
    public IEnumerable<PodQueue> Queues => !IsOpen ? [] : state.Queues.All.Where(
        queue => queue is { Waiting.Count: > 0, Node: { Tier: QueueTier.Preemptible, UsesRevocable: true } });

    /// <param name="report">Null if the node has none, or was deleted.</param>
    public void SetReport(string nodeName, RevocableCapacity? report)
    {
        OnPodChanged(nodeName);
        state.Promotion.OnReport(nodeName);
        if (report is null) _arrivals.Remove(nodeName);
        else if (report.Time != _reports.GetValueOrDefault(nodeName)?.Time) _arrivals[nodeName] = (Now, state.Version);
        if (report is not null) _reports[nodeName] = report;
        else if (_reports.Remove(nodeName)) state.Nodes.SetRevocable(state.Nodes.RowOf(nodeName), null);
    }

    public void OnPodChanged(string? nodeName)
    {
        if (nodeName is not null) _lent.Remove(nodeName);
    }

    /// <summary>Updates the columns. Regular placements do not, so call it before reading them.</summary>
    public void Refresh()
    {
        foreach (var (name, report) in _reports) Refresh(name, report);
    }

    /// <summary>
    /// Returns the borrowers of a pod's queue, of no lower priority, that lack a resource on its node now that the pod
    /// has taken some of it. They are in <see cref="ScheduledPod.AssignedOrder"/>.
    /// </summary>
    public List<ScheduledPod> DisplacedBy(ScheduledPod pod)
    {
        var nodes = state.Nodes;
        var nodeName = pod.NodeName!;
        var borrowers = state.PodsOn(nodeName).Where(other => other.Queue == pod.Queue && other.Priority >= pod.Priority
            && other is { Class.IsRevocable: true, Phase: SchedulingPhase.Bound, IsTerminating: false }).ToList();
        if (borrowers.Count == 0) return [];
        if (_reports.TryGetValue(nodeName, out var report)) Refresh(nodeName, report);
        return [.. borrowers.Where(borrower => borrower.Class.Requests.Any(IsTaken)).Order(ScheduledPod.AssignedOrder)];

        bool IsTaken(ResourceAmount request) => nodes.IsRevocable(request.Resource) && request.Amount > 0
            && nodes.FreeOf(nodes.RowOf(nodeName), request.Resource) < 0
            && NodeTable.AmountOf(pod.Class.Requests, nodes.RegularOf(request.Resource)) > 0;
    }

    /// <summary>Returns whether such pods or tasks may borrow. A guarantee is served from regular capacity.</summary>
    public bool Admits(PodClass wanted, PodQueue queue) => queue.Node is { UsesRevocable: true }
        && wanted.CanBeRevocable(state.Nodes) && state.Queues.Tree.FindGuarantee(queue.Node, wanted.Requests) is null;

    /// <summary>Returns the pending pods of one of <see cref="Queues"/> that may borrow, in scheduling order.</summary>
    /// <param name="include">Selects among their regular classes.</param>
    public IEnumerable<ScheduledPod> CandidatesOf(PodQueue queue, Func<PodClass, bool> include)
    {
        var classes = queue.Classes.Keys.Where(wanted => Admits(wanted, queue) && include(wanted)).ToHashSet();
        if (classes.Count == 0) return [];
        return queue.Turns.Order(queue.Waiting.Where(pod => classes.Contains(pod.Class) && MayBorrow(pod)));
    }

    private void Refresh(string nodeName, RevocableCapacity report)
    {
        var isValid = report.IsFresh(Now ?? report.Time);
        state.Nodes.SetRevocable(state.Nodes.RowOf(nodeName), isValid ? LentOn(nodeName, report) : null);
    }

    // An agent evicts single pods, which would break a gang.
    private static bool MayBorrow(ScheduledPod pod) => pod.Gang is null && Reclaiming.MayBorrow(pod.Pod.As<Pod>());

    // A report can predate a lender's exit, so it is capped by the requests of the lenders that it can have seen.
    private (long Cpu, long Memory) LentOn(string nodeName, RevocableCapacity report)
    {
        if (_lent.TryGetValue(nodeName, out var known)) return known;
        var arrival = _arrivals[nodeName];
        var cpu = 0L;
        var memory = 0L;
        var reservedCpu = 0L;
        var reservedMemory = 0L;
        foreach (var pod in state.PodsOn(nodeName))
        {
            // What a pending pod holds is subtracted from the node's free capacity, but uses none of it.
            if (pod.IsPending)
            {
                reservedCpu += NodeTable.AmountOf(pod.Class.Requests, NodeTable.CpuResource);
                reservedMemory += NodeTable.AmountOf(pod.Class.Requests, NodeTable.MemoryResource);
            }

            var view = pod.Pod.As<Pod>();
            if (!view.IsBound || !Reclaiming.Lends(view) || pod.BoundAt > report.Time) continue;
            if (pod.BoundAt > arrival.Time || pod.AssumedVersion > arrival.Version) continue;
            cpu += NodeTable.AmountOf(pod.Class.Requests, NodeTable.CpuResource);
            memory += NodeTable.AmountOf(pod.Class.Requests, NodeTable.MemoryResource);
        }

        return _lent[nodeName] =
            (Math.Min(cpu, report.CpuMilli) + reservedCpu, Math.Min(memory, report.MemoryBytes) + reservedMemory);
    }
}
