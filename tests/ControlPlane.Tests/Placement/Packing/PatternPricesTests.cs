using ControlPlane.Placement.Packing;

namespace ControlPlane.Tests.Placement.Packing;

public sealed class PatternPricesTests
{
    // Two halves, three thirds. A size that nothing fits beside is worth a whole GPU, and one that only fills a gap is
    // worth nothing.
    [Theory]
    [InlineData("50", "10", "0.5")]
    [InlineData("32", "9", "0.3333")]
    [InlineData("19,81", "1,9", "0,1")]
    [InlineData("40,60", "5,5", "0,1")]
    [InlineData("40,60", "9,5", "0.5,0.5")]
    public void A_piece_is_worth_what_the_tightest_packing_gives_for_it(string sizes, string demand, string expected) =>
        Assert.Equal(expected, string.Join(',', PatternPrices.Solve(
            [.. sizes.Split(',').Select(int.Parse)], [.. demand.Split(',').Select(double.Parse)])
            .Select(price => Math.Round(price, 4).ToString(System.Globalization.CultureInfo.InvariantCulture))));

    // Weak duality: if no pattern is worth more than one GPU, the priced demand is a lower bound for every packing.
    [Fact]
    public void No_gpu_can_be_filled_with_more_than_it_is_worth_and_the_demand_costs_no_more_than_a_real_packing()
    {
        for (var seed = 0; seed < 200; seed++)
        {
            var random = new Random(seed);
            int[] sizes =
                [.. Enumerable.Range(0, random.Next(1, 20)).Select(_ => random.Next(1, 101)).Distinct().Order()];
            int[] demand = [.. sizes.Select(_ => random.Next(1, 200))];
            var prices = PatternPrices.Solve(sizes, [.. demand.Select(count => (double)count)]);
            Assert.Equal(1, PatternPrices.WorthOfGaps(sizes, prices)[PatternPrices.SlotCount], 6);
            Assert.All(prices, price => Assert.InRange(price, -1e-9, 1 + 1e-9));
            var needed = sizes.Select((_, size) => prices[size] * demand[size]).Sum();
            Assert.InRange(needed, sizes.Select((size, index) => size * demand[index] / 100.0).Sum() - 1e-6,
                FirstFitDecreasing(sizes, demand) + 1e-6);
        }
    }

    private static int FirstFitDecreasing(int[] sizes, int[] demand)
    {
        var gaps = new List<int>();
        for (var size = sizes.Length - 1; size >= 0; size--)
        {
            for (var piece = 0; piece < demand[size]; piece++)
            {
                var gpu = gaps.FindIndex(gap => gap >= sizes[size]);
                if (gpu < 0) gaps.Add(100 - sizes[size]);
                else gaps[gpu] -= sizes[size];
            }
        }

        return gaps.Count;
    }
}
