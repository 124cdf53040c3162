using System.Collections.Immutable;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Constraints;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Packing;
using ControlPlane.Placement.Rounds;

namespace ControlPlane.Tests.Placement.Columns;

public sealed class NodePrefilterTests
{
    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public void A_prefiltered_scan_finds_the_best_of_all_rows(bool isLearnt, bool isSpreading)
    {
        var random = new Random(1);
        var table = new NodeTable();
        var packing = new NodePacking(table);
        var running = new List<(PodClass Class, int Row)>();
        for (var node = 0; node < 150; node++) SetNode(node, 1 + (node / 40));
        for (var step = 0; step < 3_000; step++)
        {
            // Nodes are added, shrink below their allocations, and grow beyond the columns' scale.
            if (random.Next(15) == 0) SetNode(random.Next(400), random.Next(1, 3 + (step / 300)));
            if (random.Next(100) == 0) table.Remove($"n{random.Next(400)}");
            if (running.Count > 0 && random.Next(3) == 0)
            {
                var index = random.Next(running.Count);
                running[index].Class.Unassign(table, running[index].Row);
                running.RemoveAt(index);
            }

            var pod = new PodClass([new(0, random.Next(5) * 500), new(1, random.Next(5) * 999_999_999L), new(2, 1)],
                PlacementConstraints.None, isSpreading);
            if (isLearnt) pod.RecordArrival(table, packing);
            var eligible = pod.EligibleRows(table).ToArray();
            for (var count = 0; count < 40; count++) RowBits.Set(eligible, random.Next(table.RowCount), false);
            var scan = ScanOf(table, pod, packing.CpuOnly.IsReady ? packing.CpuOnly : null);
            var best = BestFit.None;
            var bestScore = long.MaxValue;
            for (var row = 0; row < table.RowCount; row++)
            {
                var score = RowBits.Has(eligible, row) ? scan.ScoreOf(row) : long.MaxValue;
                if (score < bestScore)
                {
                    best = row;
                    bestScore = score;
                }
            }

            Assert.Equal(best, scan.ChooseOfAll(table, eligible));
            if (best == BestFit.None) continue;
            pod.Assign(table, best);
            running.Add((pod, best));
        }

        Assert.InRange(running.Count, 500, 3_000);

        void SetNode(int number, int size) => table.Set(
            new($"n{number}", ImmutableDictionary<string, string>.Empty, [], false),
            [new(0, size * 2_000), new(1, size * (4L << 30)), new(2, 8)]);
    }

    private static NodeScan ScanOf(NodeTable table, PodClass pod, CpuPacking? packing)
    {
        var asked = pod.Dimensions.Select(one => (Column: table.FreeColumn(one.Resource), one.Amount)).ToArray();
        var demand = new Demand(
            Array.ConvertAll(asked, one => one.Column.Exact), Array.ConvertAll(asked, one => one.Amount),
            Array.ConvertAll(asked, one => one.Column.Coarse),
            Array.ConvertAll(asked, one => one.Column.CoarseOf(one.Amount)), isExact: false);
        return new(pod, demand, packing, packing?.StateFor(pod.Shape) ?? default);
    }
}
