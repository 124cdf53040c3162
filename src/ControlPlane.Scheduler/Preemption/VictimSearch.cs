using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Queues;
using Loss = (bool IsLate, int Tier, int Priority);

namespace ControlPlane.Scheduler.Preemption;

/// <summary>A node and the pods to preempt on it.</summary>
/// <param name="Victims">Empty if enough of its pods are already terminating.</param>
public sealed record PreemptionCandidate<T>(int Row, ImmutableArray<T> Victims);

/// <summary>Finds the cheapest set of pods to preempt for a pending pod.</summary>
/// <remarks>See <see cref="PreemptingPod"/> for which pods may be preempted and why that terminates.</remarks>
public static class VictimSearch
{
    /// <summary>
    /// Searches all nodes that satisfy the pod's constraints. The victims must also bring the pod within its queue's
    /// limits.
    /// </summary>
    /// <param name="candidatesOf">Returns a row's terminating and preemptible pods. Others can be omitted.</param>
    /// <param name="isAllowed">
    /// Returns whether a pod may be preempted in addition to those already chosen. Only a
    /// <see cref="PreemptingPod.Guarantee"/> overrides it, as a last resort.
    /// </param>
    /// <param name="cache">The cache from earlier searches. It does not affect the result.</param>
    /// <param name="evaluatedCount">The number of nodes evaluated.</param>
    /// <returns>
    /// The node with the fewest overrides, then the least important top victim, then the fewest victims, then the
    /// lowest row. Null if preemption cannot help.
    /// </returns>
    public static PreemptionCandidate<T>? Find<T>(QueueTree tree, PreemptingPod preemptor,
        Func<int, IEnumerable<VictimCandidate<T>>> candidatesOf, Func<IReadOnlyCollection<T>, T, bool> isAllowed,
        PreemptionCache cache, out int evaluatedCount)
    {
        var shortfall = new Shortfall(tree, preemptor);
        var rows = preemptor.Class.FeasibleRows(tree.Table);
        var rowCount = tree.Table.RowCount;
        // Bypass the cache under a queue limit, since a placement anywhere changes the shortfall on every node.
        var losses = shortfall.IsLimited ? new(rowCount) : cache.Of(preemptor, rowCount);
        var holders = new List<(Loss Loss, VictimCandidate<T> Holder)>();
        evaluatedCount = 0;
        while (true)
        {
            var best = -1;
            var least = RowLosses.Infeasible;
            for (var row = 0; row < rowCount; row++)
            {
                if (!RowBits.Has(rows, row)) continue;
                if (losses.SeenAt[row] != tree.Table.VersionOf(row))
                {
                    Evaluate(row);
                    evaluatedCount++;
                }

                if (losses.Least[row] < least)
                {
                    best = row;
                    least = losses.Least[row];
                }
            }

            if (best < 0) return null;
            var victims = Evaluate(best);
            if (losses.Least[best] == least) return new(best, [.. victims!]);
            // The cached cost is stale because a disruption budget no longer allows those victims. Search again.
        }

        IEnumerable<T>? Evaluate(int row)
        {
            shortfall.Reset(row);
            holders.Clear();
            foreach (var holder in candidatesOf(row))
            {
                if (holder.IsTerminating) shortfall.Count(holder, 1);
                else if (preemptor.MayPreempt(holder)) holders.Add((preemptor.LossOf(holder), holder));
            }

            var victims = VictimsOf(shortfall, holders, isAllowed, preemptor.Guarantee, out var protectedCount);
            losses.SeenAt[row] = tree.Table.VersionOf(row);
            losses.Least[row] = RankOf(victims, protectedCount);
            return victims?.Select(victim => victim.Holder.Pod);
        }
    }

    private static Int128 RankOf<T>(List<(Loss Loss, VictimCandidate<T> Holder)>? victims, int protectedCount)
    {
        if (victims is null) return RowLosses.Infeasible;
        if (victims.Count == 0) return Int128.MinValue;
        var worstLoss = victims.Max(victim => victim.Loss);
        var podCount = victims.Sum(victim => 1 + victim.Holder.CompanionCount);
        return RowLosses.RankOf(protectedCount, worstLoss, podCount);
    }

    private static List<(Loss Loss, VictimCandidate<T> Holder)>? VictimsOf<T>(Shortfall shortfall,
        List<(Loss Loss, VictimCandidate<T> Holder)> holders, Func<IReadOnlyCollection<T>, T, bool> isAllowed,
        QueueNode? guarantee, out int protectedCount)
    {
        protectedCount = 0;
        var victims = new List<(Loss Loss, VictimCandidate<T> Holder)>();
        if (!shortfall.IsAny) return victims;
        // Sort by importance, then by the number of pods preempted along with each, then youngest first.
        holders.Sort(static (left, right) =>
        {
            var order = left.Loss.CompareTo(right.Loss);
            if (order == 0) order = left.Holder.CompanionCount.CompareTo(right.Holder.CompanionCount);
            return order != 0 ? order : left.Holder.Age.CompareTo(right.Holder.Age);
        });
        var chosen = new List<T>();
        List<(Loss Loss, VictimCandidate<T> Holder)>? lastResort = null;
        foreach (var candidate in holders)
        {
            if (!isAllowed(chosen, candidate.Holder.Pod))
            {
                if (guarantee?.Contains(candidate.Holder.Queue) == false) (lastResort ??= []).Add(candidate);
                continue;
            }

            victims.Add(candidate);
            chosen.Add(candidate.Holder.Pod);
            shortfall.Count(candidate.Holder, 1);
            if (!shortfall.IsAny) break;
        }

        while (shortfall.IsAny)
        {
            if (lastResort is null || protectedCount == lastResort.Count) return null;
            victims.Add(lastResort[protectedCount++]);
            shortfall.Count(victims[^1].Holder, 1);
        }

        // A later victim can make an earlier one unnecessary. Reprieve the most important first.
        for (var index = victims.Count - 1; index >= 0; index--)
        {
            shortfall.Count(victims[index].Holder, -1);
            if (shortfall.IsAny)
            {
                shortfall.Count(victims[index].Holder, 1);
                continue;
            }

            victims.RemoveAt(index);
            if (index >= chosen.Count) protectedCount--;
        }

        return victims;
    }

    /// <summary>A pod's shortfall on one node and against its queue's limits.</summary>
    private sealed class Shortfall(QueueTree tree, PreemptingPod preemptor)
    {
        private readonly ImmutableArray<ResourceAmount> _requests = preemptor.Class.Dimensions;
        private readonly Int128[] _onNode = new Int128[preemptor.Class.Dimensions.Length];
        private readonly List<(QueueNode Queue, int Resource, Int128 Amount)> _excess =
            [.. tree.ExcessOf(preemptor.Queue, preemptor.Class.Requests)];

        private readonly List<Int128> _belowLimits = [];
        private readonly long _gpuMilli = tree.Table.GpuMilliOf(preemptor.Class.Dimensions);
        private int[] _idleGpus = [];

        /// <summary>Whether the pod would exceed a limit.</summary>
        public bool IsLimited => _excess.Count > 0;

        public bool IsAny
        {
            get
            {
                foreach (var amount in _onNode)
                {
                    if (amount > 0) return true;
                }

                foreach (var amount in _belowLimits)
                {
                    if (amount > 0) return true;
                }

                return _gpuMilli > 0 && GpuColumn.UsableOf(_idleGpus, _gpuMilli) < _gpuMilli;
            }
        }

        public void Reset(int row)
        {
            for (var i = 0; i < _requests.Length; i++)
            {
                _onNode[i] = _requests[i].Amount - tree.Table.FreeOf(row, _requests[i].Resource);
            }

            if (_gpuMilli > 0) _idleGpus = [.. tree.Table.Gpus.IdleOf(row)];
            _belowLimits.Clear();
            foreach (var (_, _, amount) in _excess) _belowLimits.Add(amount);
        }

        /// <param name="sign">1 to preempt the pod, −1 to reprieve it.</param>
        public void Count<T>(VictimCandidate<T> holder, int sign)
        {
            if (_gpuMilli > 0)
            {
                GpuColumn.Change(_idleGpus, tree.Table.GpuMilliOf(holder.Class.Requests), holder.Gpus, sign);
            }

            foreach (var (resource, amount) in holder.Class.Requests)
            {
                for (var i = 0; i < _requests.Length; i++)
                {
                    if (_requests[i].Resource == resource) _onNode[i] -= sign * (Int128)amount;
                }

                for (var i = 0; i < _excess.Count; i++)
                {
                    if (_excess[i].Resource == tree.Table.RegularOf(resource)
                        && _excess[i].Queue.Contains(holder.Queue))
                    {
                        _belowLimits[i] -= sign * (Int128)amount;
                    }
                }
            }
        }
    }
}
