using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Kernels;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Scheduler.Gangs;

/// <summary>
/// Chooses the nodes on which to reserve capacity for a gang while it waits for running pods to finish.
/// </summary>
public static class GangReservationPlanner
{
    /// <summary>Chooses, for each pod, the node with the smallest shortfall.</summary>
    /// <param name="reservedOn">
    /// Returns the amount of a resource on a row that is already reserved and so will not become free.
    /// </param>
    /// <returns>
    /// The indexes and rows of the required pods. Empty if the gang would not fit even with no pods running.
    /// </returns>
    public static ImmutableArray<(int Pod, int Row)> Choose(
        NodeTable table, IReadOnlyList<PodClass> pods, GangShape gang, Func<int, int, long> reservedOn)
    {
        var version = table.AvailabilityVersion;
        var places = new Stack<(int Pod, int Row, GpuSet Gpus)>();
        var tally = new Tally(table, reservedOn);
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
                && wanted.Affinity.Rules.IsEmpty && tally.ShortfallOf(wanted, last.Row) == 0;
            var row = staysOnNode ? last.Row : tally.BestRowFor(wanted);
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
    private readonly struct Tally(NodeTable table, Func<int, int, long> reservedOn)
    {
        private readonly Dictionary<(int Row, int Resource), long> _taken = [];

        public void Count(PodClass wanted, int row, int sign)
        {
            foreach (var (resource, amount) in wanted.Dimensions)
            {
                _taken[(row, resource)] = _taken.GetValueOrDefault((row, resource)) + (sign * amount);
            }
        }

        public int BestRowFor(PodClass wanted)
        {
            var open = wanted.FeasibleRows(table);
            var best = BestFit.None;
            var least = double.PositiveInfinity;
            for (var row = 0; row < table.RowCount && least > 0; row++)
            {
                if (!RowBits.Has(open, row) || ShortfallOf(wanted, row) is not { } shortfall || shortfall >= least)
                {
                    continue;
                }

                best = row;
                least = shortfall;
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
