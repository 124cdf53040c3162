using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;

namespace ControlPlane.Tests.Placement.Kernels;

public sealed class BestFitTests
{
    // The second column is large enough for coarse amounts to be rounded, so rows that fall slightly short appear to
    // fit.
    [Fact]
    public void Vector_and_scalar_agree_on_every_length_with_many_ties()
    {
        var random = new Random(7);
        var roundedCount = 0;
        for (var rowCount = 0; rowCount <= 257; rowCount++)
        {
            for (var round = 0; round < 12; round++)
            {
                var dimensionCount = random.Next(0, 4);
                // Few distinct values, so that ties, negative amounts and exact fits are common.
                var free = new AmountColumn[dimensionCount];
                var request = new long[dimensionCount];
                for (var dimension = 0; dimension < dimensionCount; dimension++)
                {
                    var unit = dimension == 1 ? (1L << 33) - 1 : 1;
                    free[dimension] = Column(rowCount, 5 * unit, () => (random.Next(-1, 5) * unit) - random.Next(2));
                    request[dimension] = random.Next(0, 4) * unit;
                }

                var eligible = new byte[BestFit.Padded(rowCount) / 8];
                random.NextBytes(eligible);
                if (round % 3 == 0) Array.Fill(eligible, (byte)0xff);
                var isSpreading = round % 2 == 0;
                var from = rowCount == 0 ? 0 : random.Next(0, rowCount / 16) * 16;
                var demand = DemandOf(free, request);
                var expected = BestFitScalar.Choose(demand, eligible, from, rowCount, isSpreading, out var score);
                Assert.Equal((expected, score), (BestFit.Choose(
                    demand, eligible, from, rowCount, isSpreading, out var vectorScore), vectorScore));
                var vector = BestFitVector.Choose(demand, eligible, from, rowCount, isSpreading, out _);
                if (vector != expected) roundedCount++;
                if (demand.IsExact) Assert.Equal(expected, vector);
                for (var row = 0; row < rowCount; row += BestFit.RowBlock)
                {
                    var count = Math.Min(BestFit.RowBlock, rowCount - row);
                    var open = Enumerable.Range(row, count).Sum(one =>
                        RowBits.Has(eligible, one) && Fits(free, request, one) ? 1 << (one - row) : 0);
                    Assert.Equal((uint)open, Feasibility.Of(demand, eligible, row, rowCount));
                }
            }
        }

        Assert.True(roundedCount > 0, "rounding never mattered, so the test says nothing about it");
    }

    [Fact]
    public void The_fullest_node_that_fits_is_chosen_and_ties_go_to_the_lowest_row()
    {
        var amounts = new Queue<long>([100, 500, 300, 300]);
        AmountColumn[] cpu = [Column(4, 500, amounts.Dequeue)];
        Assert.Equal(2, Choose(200, 0xff, isSpreading: false));
        Assert.Equal(1, Choose(200, 0xff, isSpreading: true));
        Assert.Equal(3, Choose(200, 0b1011, isSpreading: false));
        Assert.Equal(BestFit.None, Choose(501, 0xff, isSpreading: false));

        int Choose(long request, byte eligible, bool isSpreading) =>
            BestFit.Choose(DemandOf(cpu, [request]), [eligible, 0], 0, 4, isSpreading, out _);
    }

    private static bool Fits(AmountColumn[] free, long[] request, int row) =>
        free.Zip(request).All(pair => pair.First.Exact[row] >= pair.Second);

    private static Demand DemandOf(AmountColumn[] free, long[] request) => new(
        free.Select(column => column.Exact).ToArray(), request, free.Select(column => column.Coarse).ToArray(),
        free.Zip(request, (column, amount) => column.CoarseOf(amount)).ToArray(),
        free.Zip(request, (column, amount) => column.IsExactlyRepresentable(amount)).All(isWhole => isWhole));

    private static AmountColumn Column(int rowCount, long most, Func<long> next)
    {
        var column = new AmountColumn(BestFit.Padded(rowCount), isScaled: true);
        column.Scale(most);
        for (var row = 0; row < rowCount; row++) column.Set(row, next());
        return column;
    }
}
