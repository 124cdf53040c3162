using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Packing;
using ControlPlane.Placement.Queues;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Tests.Placement.Packing;

public sealed class CpuPackingTests
{
    // Best fit would leave one core, which no pod can use.
    [Fact]
    public void A_pod_goes_where_the_typical_mix_can_use_the_leftover()
    {
        var (table, packing) = Cluster([8, 8]);
        var three = Class(3);
        var four = Class(4);
        four.Assign(table, 0);
        Class(2).Assign(table, 1);
        Assert.Equal(0, Place(table, packing, three));
        three.Unassign(table, 0);
        for (var pod = 0; pod < 60; pod++) (pod % 2 == 0 ? three : four).RecordArrival(table, packing);
        Assert.Equal(1, Place(table, packing, three));
    }

    // Otherwise small pods would fragment the last nodes that fit a large one.
    [Fact]
    public void The_last_nodes_that_fit_large_pods_are_used_last()
    {
        var (table, packing) = Cluster([8, 16]);
        var small = Class(2);
        var large = Class(8);
        for (var pod = 0; pod < 60; pod++) (pod % 6 == 0 ? large : small).RecordArrival(table, packing);
        small.Assign(table, 1);
        // The first node is fuller, but would no longer fit a large pod after a small one. The other still does after
        // three.
        Assert.Equal([1, 1, 1], Enumerable.Range(0, 3).Select(_ => Place(table, packing, small)));
    }

    [Fact]
    public void Cached_results_match_a_full_scan()
    {
        for (var seed = 0; seed < 15; seed++)
        {
            var random = new Random(seed);
            var (table, packing) = Cluster([.. Enumerable.Range(0, 300).Select(_ => random.Next(1, 4) * 8)]);
            var classes = Enumerable.Range(0, 8).Select(_ => Class(random.Next(1, 9), random.Next(1, 30))).ToArray();
            var running = new List<(PodClass Class, int Row)>();
            var placedCount = 0;
            for (var step = 0; step < 900; step++)
            {
                if (random.Next(100) == 0) table.Set(Node(random.Next(320)), Amounts(random.Next(1, 5) * 8, 64, 110));
                if (running.Count > 0 && random.Next(3) == 0)
                {
                    var index = random.Next(running.Count);
                    running[index].Class.Unassign(table, running[index].Row);
                    running.RemoveAt(index);
                }

                var wanted = classes[random.Next(classes.Length)];
                wanted.RecordArrival(table, packing);
                var expected = packing.CpuOnly.IsReady ? Naive(table, packing.CpuOnly, wanted) : (int?)null;
                var row = Place(table, packing, wanted);
                if (expected is not null) Assert.Equal(expected, row);
                if (row == BestFit.None) continue;
                placedCount++;
                running.Add((wanted, row));
            }

            Assert.InRange(placedCount, 500, 900);
        }
    }

    private static int Naive(NodeTable table, CpuPacking packing, PodClass wanted)
    {
        long[] request = [.. wanted.Dimensions.Select(asked => asked.Amount)];
        AmountColumn[] columns = [.. wanted.Dimensions.Select(asked => table.FreeColumn(asked.Resource))];
        var demand = new Demand(columns.Select(column => column.Exact).ToArray(), request,
            columns.Select(column => column.Coarse).ToArray(),
            columns.Zip(request, (column, amount) => column.CoarseOf(amount)).ToArray(), isExact: false);
        var state = packing.StateFor(wanted.Shape);
        var best = BestFit.None;
        var bestScore = long.MaxValue;
        var one = new byte[BestFit.Padded(table.RowCount) / 8];
        for (var row = 0; row < table.RowCount; row++)
        {
            Array.Clear(one);
            if (!wanted.IsAdmittedBy(table, row)) continue;
            RowBits.Set(one, row, true);
            packing.Choose(wanted.Shape, state, demand, one, row / BestFit.RowBlock * BestFit.RowBlock, row + 1,
                out var score);
            if (score < bestScore)
            {
                best = row;
                bestScore = score;
            }
        }

        return best;
    }

    private static int Place(NodeTable table, NodePacking packing, PodClass wanted)
    {
        var tree = new QueueTree(table, [new("q")]);
        var line = new QueueBacklog(tree.Find("q")!, [wanted]);
        Round.Place(table, tree, [line], 1, packing);
        return line.Placed.Count == 0 ? BestFit.None : line.Placed[0].Row;
    }

    private static (NodeTable Table, NodePacking Packing) Cluster(int[] cores)
    {
        var table = new NodeTable();
        for (var node = 0; node < cores.Length; node++) table.Set(Node(node), Amounts(cores[node], 4 * cores[node], 110));
        return (table, new(table));
    }

    private static PodClass Class(int cores, int memoryGib = 1) =>
        new(Amounts(cores, memoryGib, 1), PlacementConstraints.None, isSpreading: false);

    private static ImmutableArray<ResourceAmount> Amounts(int cores, int memoryGib, int podCount) =>
        [new(0, cores * 1000), new(1, (long)memoryGib << 30), new(2, podCount)];

    private static NodeAttributes Node(int node) =>
        new($"{node}", ImmutableDictionary<string, string>.Empty, [], false);
}
