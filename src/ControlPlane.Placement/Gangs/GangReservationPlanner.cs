using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Placement.Gangs;

/// <summary>
/// Chooses the nodes on which to reserve capacity for a gang while it waits for running pods to finish.
/// </summary>
public static class GangReservationPlanner
{
    /// <summary>Chooses, for each pod, the node that is free first, and then that with the least shortfall.</summary>
    /// <param name="reservedOn">
    /// Returns the amount of a resource on a row that is already reserved and so will not become free.
    /// </param>
    /// <param name="stayingOn">Returns the pods behind that amount, with their GPUs. Null ignores those GPUs.</param>
    /// <param name="freeAt">Returns a sort key for when a row fits one more such pod. Null if none is known.</param>
    /// <returns>
    /// The indexes and rows of the required pods. Empty if the gang would not fit even with no pods running.
    /// </returns>
    public static ImmutableArray<(int Pod, int Row)> Choose(
        NodeTable table, IReadOnlyList<PodClass> pods, GangShape gang, Func<int, int, long> reservedOn,
        Func<int, IEnumerable<(PodClass Class, GpuSet Gpus)>>? stayingOn = null,
        Func<PodClass, int, long>? freeAt = null)
    {
        var version = table.AvailabilityVersion;
        var places = new Stack<(int Pod, int Row, GpuSet Gpus)>();
        var tally = new Tally(table, reservedOn, stayingOn);
        gang.TryPlace(TryReserve, UndoLast);
        ImmutableArray<(int Pod, int Row)> chosen = [.. places.Reverse().Select(place => (place.Pod, place.Row))];
        while (places.Count > 0) UndoLast();
        table.AvailabilityVersion = version;
        return chosen;

        bool TryReserve(int pod)
        {
            var wanted = pods[pod];
            // Put identical pods on the same node while it has free capacity, and only then scan all nodes.
            var staysOnNode = places.TryPeek(out var last) && ReferenceEquals(wanted, pods[last.Pod])
                && wanted.Affinity.Rules.IsEmpty && tally.ShortfallOf(wanted, last.Row) == 0
                && tally.HasGpusFor(wanted, last.Row);
            var row = staysOnNode ? last.Row : tally.BestRowFor(wanted, freeAt);
            if (row == BestFit.None) return false;
            places.Push((pod, row, wanted.Assign(table, row)));
            tally.Count(wanted, row, 1);
            return true;
        }

        void UndoLast()
        {
            var (pod, row, gpus) = places.Pop();
            pods[pod].Unassign(table, row, gpus);
            tally.Count(pods[pod], row, -1);
        }
    }

    /// <summary>What the gang has reserved so far, and how far each node is from fitting one more pod.</summary>
    private readonly struct Tally(NodeTable table, Func<int, int, long> reservedOn,
        Func<int, IEnumerable<(PodClass Class, GpuSet Gpus)>>? stayingOn)
    {
        private readonly Dictionary<(int Row, int Resource), long> _taken = [];

        // By row, the milli-GPUs of each of the gang's pods, in the order of placement.
        private readonly Dictionary<int, List<long>> _gpuRequests = [];

        public void Count(PodClass wanted, int row, int sign)
        {
            foreach (var (resource, amount) in wanted.Dimensions)
            {
                _taken[(row, resource)] = _taken.GetValueOrDefault((row, resource)) + (sign * amount);
            }

            var milli = table.GpuMilliOf(wanted.Requests);
            if (milli == 0) return;
            if (!_gpuRequests.TryGetValue(row, out var requests)) _gpuRequests.Add(row, requests = []);
            if (sign > 0) requests.Add(milli);
            else requests.RemoveAt(requests.Count - 1);
        }

        // A node's sum is not enough: two GPUs have 2,000 milli-GPUs, but take only two pods of 600.
        public bool HasGpusFor(PodClass wanted, int row)
        {
            var milli = table.GpuMilliOf(wanted.Requests);
            if (milli == 0) return true;
            var scratch = new GpuColumn();
            scratch.Resize(0, 0, table.AllocatableOf(row, table.ResourceId(NodeTable.GpuName)));
            foreach (var (staying, gpus) in stayingOn?.Invoke(row) ?? [])
            {
                if (table.GpuMilliOf(staying.Requests) is var held and > 0) scratch.Allocate(0, held, gpus);
            }

            foreach (var request in _gpuRequests.GetValueOrDefault(row) ?? []) scratch.Allocate(0, request, default);
            return scratch.UsableOf(0, milli) >= milli;
        }

        public int BestRowFor(PodClass wanted, Func<PodClass, int, long>? freeAt)
        {
            var open = wanted.FeasibleRows(table);
            var best = BestFit.None;
            var least = (Time: long.MaxValue, Shortfall: double.PositiveInfinity);
            for (var row = 0; row < table.RowCount && least.Shortfall > 0; row++)
            {
                if (!RowBits.Has(open, row) || ShortfallOf(wanted, row) is not { } shortfall) continue;
                var rank = (freeAt?.Invoke(wanted, row) ?? 0, shortfall);
                if (rank.CompareTo(least) >= 0 || !HasGpusFor(wanted, row)) continue;
                best = row;
                least = rank;
            }

            return best;
        }

        // Returns the largest fraction of any of the node's resources that must be freed, or null if the node is too
        // small.
        public double? ShortfallOf(PodClass wanted, int row)
        {
            var shortfall = 0.0;
            foreach (var (resource, amount) in wanted.Dimensions)
            {
                var whole = table.AllocatableOf(row, resource);
                if (whole - reservedOn(row, resource) - _taken.GetValueOrDefault((row, resource)) < amount) return null;
                shortfall = Math.Max(shortfall, (amount - table.FreeOf(row, resource)) / (double)whole);
            }

            return shortfall;
        }
    }
}
