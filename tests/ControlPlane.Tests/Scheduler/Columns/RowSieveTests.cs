using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Constraints;
using ControlPlane.Scheduler.Kernels;
using ControlPlane.Scheduler.Packing;
using ControlPlane.Scheduler.Rounds;

namespace ControlPlane.Tests.Scheduler.Columns;

public sealed class RowSieveTests
{
    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public void A_look_through_the_sieve_finds_the_best_of_all_rows(bool isLearnt, bool isSpreading)
    {
        var (chance, table) = (new Random(1), new NodeTable());
        var packing = new NodePacking(table);
        var running = new List<(PodClass Class, int Row)>();
        for (var node = 0; node < 150; node++) SetNode(node, 1 + (node / 40));
        for (var step = 0; step < 3_000; step++)
        {
            // Nodes are added, shrink below their allocations, and grow beyond the columns' scale.
            if (chance.Next(15) == 0) SetNode(chance.Next(400), chance.Next(1, 3 + (step / 300)));
            if (chance.Next(100) == 0) table.Remove($"n{chance.Next(400)}");
            if (running.Count > 0 && chance.Next(3) == 0)
            {
                var index = chance.Next(running.Count);
                running[index].Class.Leave(table, running[index].Row);
                running.RemoveAt(index);
            }

            var pod = new PodClass([new(0, chance.Next(5) * 500), new(1, chance.Next(5) * 999_999_999L), new(2, 1)],
                PlacementConstraints.None, isSpreading);
            if (isLearnt) pod.Arrive(table, packing);
            var eligible = pod.EligibleRows(table).ToArray();
            for (var count = 0; count < 40; count++) RowBits.Set(eligible, chance.Next(table.RowCount), false);
            var look = LookOf(table, pod, packing.Plain.IsReady ? packing.Plain : null);
            var (best, bestScore) = (BestFit.None, long.MaxValue);
            for (var row = 0; row < table.RowCount; row++)
            {
                var score = RowBits.Has(eligible, row) ? look.ScoreOf(row) : long.MaxValue;
                if (score < bestScore) (best, bestScore) = (row, score);
            }

            Assert.Equal(best, look.ChooseOfAll(table, eligible));
            if (best == BestFit.None) continue;
            pod.Enter(table, best);
            running.Add((pod, best));
        }

        Assert.InRange(running.Count, 500, 3_000);

        void SetNode(int number, int size) => table.Set(
            new($"n{number}", ImmutableDictionary<string, string>.Empty, [], false),
            [new(0, size * 2_000), new(1, size * (4L << 30)), new(2, 8)]);
    }

    private static PodLook LookOf(NodeTable table, PodClass pod, PlainPacking? packing)
    {
        var asked = pod.Dimensions.Select(one => (Column: table.FreeColumn(one.Resource), one.Amount)).ToArray();
        var demand = new Demand(
            Array.ConvertAll(asked, one => one.Column.Exact), Array.ConvertAll(asked, one => one.Amount),
            Array.ConvertAll(asked, one => one.Column.Short),
            Array.ConvertAll(asked, one => one.Column.ShortOf(one.Amount)), isExact: false);
        return new(pod, demand, packing, packing?.StateFor(pod.Shape) ?? default);
    }
}
