using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Kernels;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Scheduler.Gangs;

/// <summary>
/// Chooses the nodes on which to reserve capacity for a gang while it waits for running pods to finish.
/// </summary>
public static class GangRoom
{
    /// <summary>Chooses, for each pod, the node with the smallest shortfall.</summary>
    /// <param name="takenBy">
    /// Returns the amount of a resource on a row that is already reserved and so will not become free.
    /// </param>
    /// <returns>
    /// The indexes and rows of the required pods. Empty if the gang would not fit even with no pods running.
    /// </returns>
    public static ImmutableArray<(int Pod, int Row)> Choose(
        NodeTable table, IReadOnlyList<PodClass> pods, GangShape gang, Func<int, int, long> takenBy)
    {
        var version = table.RoomVersion;
        var places = new Stack<(int Pod, int Row, GpuSet Gpus)>();
        var taken = new Dictionary<(int Row, int Resource), long>();
        gang.TryPlace(Take, UndoLast);
        ImmutableArray<(int Pod, int Row)> chosen = [.. places.Reverse().Select(place => (place.Pod, place.Row))];
        while (places.Count > 0) UndoLast();
        table.RoomVersion = version;
        return chosen;

        bool Take(int pod)
        {
            var wanted = pods[pod];
            // Put identical pods on the same node while it has free capacity, and only then scan all nodes.
            var row = places.TryPeek(out var last) && ReferenceEquals(wanted, pods[last.Pod])
                && wanted.Neighbours.Rules.IsEmpty && LackOf(wanted, last.Row) == 0 ? last.Row : Least(wanted);
            if (row == BestFit.None) return false;
            places.Push((pod, row, wanted.Enter(table, row)));
            Count(wanted, row, 1);
            return true;
        }

        void UndoLast()
        {
            var (pod, row, gpus) = places.Pop();
            pods[pod].Leave(table, row, gpus);
            Count(pods[pod], row, -1);
        }

        void Count(PodClass wanted, int row, int sign)
        {
            foreach (var (resource, amount) in wanted.Dimensions)
            {
                taken[(row, resource)] = taken.GetValueOrDefault((row, resource)) + (sign * amount);
            }
        }

        int Least(PodClass wanted)
        {
            var open = wanted.OpenRows(table);
            var (best, least) = (BestFit.None, double.PositiveInfinity);
            for (var row = 0; row < table.RowCount && least > 0; row++)
            {
                if (!RowBits.Has(open, row) || LackOf(wanted, row) is not { } lack || lack >= least) continue;
                (best, least) = (row, lack);
            }

            return best;
        }

        // Returns the largest fraction of any of the node's resources that must be freed, or null if the node is too
        // small.
        double? LackOf(PodClass wanted, int row)
        {
            var lack = 0.0;
            foreach (var (resource, amount) in wanted.Dimensions)
            {
                var whole = table.AllocatableOf(row, resource);
                if (whole - takenBy(row, resource) - taken.GetValueOrDefault((row, resource)) < amount) return null;
                lack = Math.Max(lack, (amount - table.FreeOf(row, resource)) / (double)whole);
            }

            return lack;
        }
    }
}
