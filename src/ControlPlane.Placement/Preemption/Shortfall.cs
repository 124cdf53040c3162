using System.Collections.Immutable;
using ControlPlane.Placement.Affinity;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Queues;

namespace ControlPlane.Placement.Preemption;

/// <summary>What a pod lacks on one node and under its queue's limits, as victims are counted.</summary>
/// <remarks>
/// For each node, call <see cref="Enter"/>, then <see cref="Count"/> victims until <see cref="IsAny"/> is false, and
/// then <see cref="Leave"/>. For example, a pod requests 4 CPUs, the node has 1 free, and the queue is 2 below its
/// limit. The pod lacks 3 on the node and 2 under the limit. Another queue's victim of 3 CPUs on that node closes only
/// the first gap. The second needs a victim under the same limit, on any node.
/// </remarks>
internal sealed class Shortfall
{
    private readonly NodeTable _table;
    private readonly PreemptingPod _pod;
    private readonly Gap[] _onNode;
    private readonly List<(QueueNode Queue, Gap Gap)> _limits = [];
    private readonly ImmutableArray<InterPodRule> _rules;
    private readonly List<VictimCandidate> _ignored = [];
    private readonly long _gpuMilli;
    private int[] _idleGpus = [];
    private int _row = -1;
    private bool _wasAdmitted;
    private bool? _isAdmitted;

    public Shortfall(QueueTree tree, PreemptionRule rule, IVictimSource source)
    {
        _table = tree.Table;
        _pod = rule.Pod;
        _onNode = [.. _pod.Class.Dimensions.Select(request => new Gap(request.Resource, request.Amount))];
        _rules = [.. _pod.Class.Affinity.Rules.Where(one => one is not ColocationRule)];
        _gpuMilli = _table.GpuMilliOf(_pod.Class.Dimensions);
        for (var node = _pod.Queue; node is not null; node = node.Parent)
        {
            foreach (var (resource, limit) in node.Settings.Limit)
            {
                var gap = new Gap(resource, tree.LimitedAmountOf(_pod.Class.Requests, resource));
                if (rule.Reservation is { } held && node.Contains(held.Queue))
                {
                    gap.Reserved = tree.LimitedAmountOf(held.Requests, resource);
                }

                gap.Unallocated = limit - tree.LimitedRunningOf(node, resource) - gap.Reserved;
                foreach (var requests in source.StrandedIn(node))
                {
                    gap.Unallocated -= tree.LimitedAmountOf(requests, resource);
                }

                if (gap.Request > 0 && gap.IsLacking) _limits.Add((node, gap));
            }
        }
    }

    /// <summary>The highest queue whose limit the pod would exceed, or null.</summary>
    public QueueNode? Limited => _limits.Count == 0 ? null : _limits[^1].Queue;

    public bool IsAny => IsOnNode || _limits.Exists(limit => limit.Gap.IsLacking);

    public bool IsOnNode => _row >= 0 && (LacksResources || !IsAdmitted);

    public bool LacksResources => Array.Exists(_onNode, gap => gap.IsLacking) || LacksGpus;

    /// <summary>Whether the counted victims include the last pod that a required affinity selects.</summary>
    public bool BreaksAffinity => _row >= 0 && _rules.Any(IsBrokenAffinity);

    private bool LacksGpus => _gpuMilli > 0 && GpuColumn.UsableOf(_idleGpus, _gpuMilli) < _gpuMilli;

    private bool IsAdmitted => _isAdmitted ??= _rules.All(rule => rule.Admits(_row));

    /// <summary>Starts to evaluate a node. Must be followed by <see cref="Leave"/>.</summary>
    /// <param name="isAdmitted">Whether the inter-pod rules admit the pod there now.</param>
    public void Enter(int row, List<VictimCandidate> holders, bool isAdmitted)
    {
        _row = row;
        _isAdmitted = isAdmitted;
        _wasAdmitted = isAdmitted;
        foreach (var gap in _onNode)
        {
            gap.Unallocated = _table.FreeOf(row, gap.Resource);
            gap.Reserved = 0;
        }

        if (_gpuMilli > 0) _idleGpus = [.. _table.Gpus.IdleOf(row)];
        foreach (var holder in holders)
        {
            if (holder.Kind > HolderKind.Reservation) continue;
            foreach (var gap in _onNode)
            {
                var amount = NodeTable.AmountOf(holder.Requests, gap.Resource);
                if (holder.Kind == HolderKind.Terminating) gap.Unallocated += amount;
                else gap.Reserved += amount;
            }

            _ignored.Add(holder);
            CountPresence(holder, 1);
        }
    }

    public void Leave()
    {
        foreach (var holder in _ignored) CountPresence(holder, -1);
        _ignored.Clear();
        _row = -1;
    }

    /// <summary>Returns whether a holder has something that the pod still lacks on the node.</summary>
    public bool IsReducedOnNodeBy(VictimCandidate holder)
    {
        foreach (var gap in _onNode)
        {
            if (gap.IsLacking && NodeTable.AmountOf(holder.Requests, gap.Resource) > 0) return true;
        }

        if (holder.Kind == HolderKind.Reservation) return false;
        if (holder.Gpus.Count > 0 && LacksGpus) return true;
        // A team could otherwise evict any pod by declaring an anti-affinity to it.
        return holder.Queue == _pod.Queue && !_wasAdmitted && IsSelected(holder) && !IsAdmitted;
    }

    /// <summary>Returns whether a holder counts toward a limit that the pod would still exceed.</summary>
    public bool IsReducedUnderLimitBy(VictimCandidate holder) =>
        _limits.Exists(limit => limit.Gap.IsLacking && AmountUnder(limit.Queue, limit.Gap, holder) > 0);

    /// <summary>Returns whether one of the pod's inter-pod rules counts a holder.</summary>
    public bool IsSelected(VictimCandidate holder)
    {
        foreach (var rule in _rules)
        {
            if (holder.Sets.Contains(rule.Pods)) return true;
        }

        return false;
    }

    /// <param name="sign">1 to preempt the holder, or -1 to reprieve it.</param>
    public void Count(VictimCandidate holder, int sign)
    {
        if (holder.Kind != HolderKind.Reservation) CountPresence(holder, sign);
        foreach (var (queue, gap) in _limits) gap.Count(holder.Kind, sign * AmountUnder(queue, gap, holder));
        if (holder.Row != _row) return;
        foreach (var gap in _onNode) gap.Count(holder.Kind, sign * NodeTable.AmountOf(holder.Requests, gap.Resource));
    }

    private bool IsBrokenAffinity(InterPodRule rule) => rule is AffinityRule && !rule.Admits(_row);

    private long AmountUnder(QueueNode limited, Gap gap, VictimCandidate holder)
    {
        foreach (var (resource, amount) in holder.Requests)
        {
            if (_table.RegularOf(resource) == gap.Resource) return limited.Contains(holder.Queue) ? amount : 0;
        }

        return 0;
    }

    // Takes a holder off its GPUs and out of its pod sets.
    private void CountPresence(VictimCandidate holder, int sign)
    {
        if (holder.Row < 0) return;
        if (_gpuMilli > 0 && holder.Row == _row)
        {
            GpuColumn.Change(_idleGpus, _table.GpuMilliOf(holder.Requests), holder.Gpus, sign);
        }

        if (!IsSelected(holder)) return;
        foreach (var pods in holder.Sets) pods.Adjust(holder.Row, -sign);
        _isAdmitted = null;
    }

    /// <summary>One resource on the node, or under one limit.</summary>
    /// <remarks>
    /// A node has 8 CPUs. Pods run on 6, and 5 are reserved for a gang, so -3 are unallocated and 2 are idle. A pod
    /// that may not displace the reservation can use none of those: to start with 1 CPU, it needs a victim of 1 CPU. It
    /// does not need victims for the 3 that the reservation itself lacks. A pod that displaces the reservation can use
    /// the 2 idle CPUs, and needs victims only for the rest of its request.
    /// </remarks>
    private sealed class Gap(int resource, long request)
    {
        // The part of Reserved that the pod may take.
        private Int128 _displaced;

        // What the other victims hold.
        private Int128 _freed;

        public int Resource => resource;

        public long Request => request;

        /// <summary>
        /// What neither pods nor the reservation hold once terminating pods have exited. Negative while the reservation
        /// lacks some.
        /// </summary>
        public Int128 Unallocated { get; set; }

        /// <summary>What the reservation requests, whether it has collected it or not.</summary>
        public Int128 Reserved { get; set; }

        public bool IsLacking => Available + _freed < request;

        // What no pod runs on. Negative only if running pods exceed the capacity, and victims must then cover that too.
        private Int128 Idle => Unallocated + Reserved;

        // What the remaining reservation leaves over. It is never negative, so no pod is preempted on its behalf.
        private Int128 Unreserved => Int128.Max(0, Unallocated + _displaced);

        private Int128 Available => Int128.Min(Idle, Unreserved);

        public void Count(HolderKind kind, long amount)
        {
            if (kind == HolderKind.Reservation) _displaced += amount;
            else _freed += amount;
        }
    }
}
