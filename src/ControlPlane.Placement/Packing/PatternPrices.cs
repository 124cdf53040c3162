namespace ControlPlane.Placement.Packing;

/// <summary>
/// Computes the shadow price of each GPU fraction, in whole GPUs, under the tightest packing of a pod mix.
/// </summary>
/// <remarks>
/// Solves the cutting-stock linear program over the patterns that fill one GPU, by column generation (Gilmore and
/// Gomory, 1961). Twenty sizes take well under a millisecond.
/// </remarks>
internal static class PatternPrices
{
    /// <summary>The number of slots per GPU. Sizes are whole slots.</summary>
    public const int SlotCount = 100;

    private const int RoundsMax = 1000;
    private const double Negligible = 1e-9;

    /// <param name="sizes">Distinct sizes, from 1 to <see cref="SlotCount"/>.</param>
    /// <param name="demand">The positive demand for each size.</param>
    /// <returns>One price per size, from 0 to 1.</returns>
    public static double[] Solve(ReadOnlySpan<int> sizes, ReadOnlySpan<double> demand)
    {
        // Each pattern of the initial basis contains a single size.
        var count = sizes.Length;
        var inverse = new double[count, count];
        var amount = new double[count];
        for (var size = 0; size < count; size++)
        {
            var fitting = SlotCount / sizes[size];
            inverse[size, size] = 1.0 / fitting;
            amount[size] = demand[size] / fitting;
        }

        var prices = new double[count];
        for (var round = 0; round < RoundsMax; round++)
        {
            for (var column = 0; column < count; column++)
            {
                prices[column] = 0;
                for (var row = 0; row < count; row++) prices[column] += inverse[row, column];
            }

            var pattern = BestPattern(sizes, prices);
            // Optimal: no pattern is worth more than the GPU that it fills.
            if (pattern is null) break;
            Pivot(inverse, amount, pattern);
        }

        return prices;
    }

    /// <summary>Computes the highest value that can be packed into a gap of each size.</summary>
    /// <returns>The values in whole GPUs, indexed by gap size from 0 to <see cref="SlotCount"/>.</returns>
    public static double[] WorthOfGaps(ReadOnlySpan<int> sizes, ReadOnlySpan<double> prices) =>
        Fill(sizes, prices, new int[SlotCount + 1]);

    /// <param name="last">Receives the last size placed in a gap of each size, or -1.</param>
    private static double[] Fill(ReadOnlySpan<int> sizes, ReadOnlySpan<double> prices, Span<int> last)
    {
        var worth = new double[SlotCount + 1];
        for (var slots = 1; slots <= SlotCount; slots++)
        {
            worth[slots] = worth[slots - 1];
            last[slots] = -1;
            for (var size = 0; size < sizes.Length; size++)
            {
                if (sizes[size] > slots) continue;
                var sum = worth[slots - sizes[size]] + prices[size];
                if (sum <= worth[slots] + (Negligible / 1000)) continue;
                worth[slots] = sum;
                last[slots] = size;
            }
        }

        return worth;
    }

    private static int[]? BestPattern(ReadOnlySpan<int> sizes, ReadOnlySpan<double> prices)
    {
        var last = new int[SlotCount + 1];
        if (Fill(sizes, prices, last)[SlotCount] <= 1 + Negligible) return null;
        var pattern = new int[sizes.Length];
        for (var slots = SlotCount; slots > 0;)
        {
            if (last[slots] < 0)
            {
                slots--;
                continue;
            }

            pattern[last[slots]]++;
            slots -= sizes[last[slots]];
        }

        return pattern;
    }

    // The simplex pivot: the pattern enters the basis and replaces the first one that it exhausts.
    private static void Pivot(double[,] inverse, double[] amount, int[] pattern)
    {
        var count = amount.Length;
        var change = new double[count];
        var leaving = -1;
        var step = double.PositiveInfinity;
        for (var row = 0; row < count; row++)
        {
            for (var column = 0; column < count; column++) change[row] += inverse[row, column] * pattern[column];
            if (change[row] <= Negligible || amount[row] / change[row] >= step) continue;
            leaving = row;
            step = amount[row] / change[row];
        }

        Invariant.That(leaving >= 0);
        for (var column = 0; column < count; column++) inverse[leaving, column] /= change[leaving];
        for (var row = 0; row < count; row++)
        {
            if (row == leaving) continue;
            for (var column = 0; column < count; column++)
            {
                inverse[row, column] -= change[row] * inverse[leaving, column];
            }

            amount[row] -= change[row] * step;
        }

        amount[leaving] = step;
    }
}
