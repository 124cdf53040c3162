using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Preemption;

namespace ControlPlane.Tests.Placement.Preemption;

public sealed class RowCostsTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(128)]
    [InlineData(300)]
    public void The_cheapest_row_is_that_of_a_full_scan_after_any_change(int rowCount)
    {
        var random = new Random((int)PropertyTest.Seed);
        var actual = Enumerable.Range(0, rowCount).Select(_ => NewCost(version: 1)).ToArray();
        var rows = NewRows();
        var costs = new RowCosts(rowCount);
        for (var step = 0; step < 2000; step++)
        {
            var expected = Enumerable.Range(0, rowCount)
                .Where(row => RowBits.Has(rows, row) && actual[row].Rank != RowCost.Infeasible)
                .OrderBy(row => (actual[row].Rank, actual[row].Age)).FirstOrDefault(-1);
            var versions = Array.ConvertAll(actual, cost => cost.Version);
            Assert.Equal(expected, costs.CheapestOf(rows, versions, row => actual[row]));

            var changed = expected >= 0 && random.Next(4) == 0 ? expected : random.Next(rowCount);
            var keepsVersion = random.Next(2) == 0;
            actual[changed] = NewCost(versions[changed] + (keepsVersion ? 0 : 1));
            if (keepsVersion) costs[changed] = actual[changed];
            if (random.Next(20) == 0) rows = NewRows();
        }

        RowCost NewCost(int version) =>
            new(version, random.Next(4) == 0 ? RowCost.Infeasible : random.Next(20), random.Next(3));

        byte[] NewRows()
        {
            var bits = new byte[(rowCount + 7) / 8];
            random.NextBytes(bits);
            return bits;
        }
    }
}
