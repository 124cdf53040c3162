using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;

namespace ControlPlane.Placement.Kernels;

/// <summary>
/// The SIMD implementation of <see cref="BestFit"/>, on 16 or 8 rows at a time. It uses the coarse amounts, so the
/// chosen row may fall slightly short if the demand is not exact.
/// </summary>
internal static class BestFitVector
{
    public static int Choose(
        Demand demand, ReadOnlySpan<byte> eligible, int from, int rowCount, bool isSpreading, out int bestScore) =>
        Vector512.IsHardwareAccelerated
            ? Choose512(demand, eligible, from, rowCount, isSpreading, out bestScore)
            : Choose256(demand, eligible, from, rowCount, isSpreading, out bestScore);

    private static int Choose512(
        Demand demand, ReadOnlySpan<byte> eligible, int from, int rowCount, bool isSpreading, out int bestScore)
    {
        var free = demand.CoarseFree;
        var request = demand.CoarseRequest;
        var bits = Vector512.Create(
            1, 1 << 1, 1 << 2, 1 << 3, 1 << 4, 1 << 5, 1 << 6, 1 << 7,
            1 << 8, 1 << 9, 1 << 10, 1 << 11, 1 << 12, 1 << 13, 1 << 14, 1 << 15);
        var flip = Vector512.Create(isSpreading ? -1 : 0);
        var bestScores = Vector512.Create(int.MaxValue);
        var bestBlocks = Vector512<int>.Zero;
        for (var row = from; row < rowCount; row += Vector512<int>.Count)
        {
            int mask = MemoryMarshal.Read<ushort>(eligible[(row >> 3)..]);
            if (row + Vector512<int>.Count > rowCount) mask &= (1 << (rowCount - row)) - 1;
            if (mask == 0) continue;
            // Update only on a strictly better score, so that each lane keeps its lowest row.
            var fits = Vector512.Equals(Vector512.Create(mask) & bits, bits);
            var score = Vector512<int>.Zero;
            for (var dimension = 0; dimension < free.Length; dimension++)
            {
                var amounts = Vector512.LoadUnsafe(ref First(free[dimension]), (nuint)row);
                fits &= Vector512.GreaterThanOrEqual(amounts, Vector512.Create(request[dimension]));
                score += amounts;
            }

            score ^= flip;
            fits &= Vector512.LessThan(score, bestScores);
            bestScores = Vector512.ConditionalSelect(fits, score, bestScores);
            bestBlocks = Vector512.ConditionalSelect(fits, Vector512.Create(row), bestBlocks);
        }

        // Reduce across lanes: the smallest score, then the lowest row.
        bestScore = LeastOf(Vector256.Min(bestScores.GetLower(), bestScores.GetUpper()));
        if (bestScore == int.MaxValue) return BestFit.None;
        var rows = Vector512.ConditionalSelect(Vector512.Equals(bestScores, Vector512.Create(bestScore)),
            bestBlocks + Vector512<int>.Indices, Vector512.Create(int.MaxValue));
        return LeastOf(Vector256.Min(rows.GetLower(), rows.GetUpper()));
    }

    private static int Choose256(
        Demand demand, ReadOnlySpan<byte> eligible, int from, int rowCount, bool isSpreading, out int bestScore)
    {
        var free = demand.CoarseFree;
        var request = demand.CoarseRequest;
        var bits = Vector256.Create(1, 1 << 1, 1 << 2, 1 << 3, 1 << 4, 1 << 5, 1 << 6, 1 << 7);
        var flip = Vector256.Create(isSpreading ? -1 : 0);
        var bestScores = Vector256.Create(int.MaxValue);
        var bestBlocks = Vector256<int>.Zero;
        for (var row = from; row < rowCount; row += Vector256<int>.Count)
        {
            int mask = eligible[row >> 3];
            if (row + Vector256<int>.Count > rowCount) mask &= (1 << (rowCount - row)) - 1;
            if (mask == 0) continue;
            var fits = Vector256.Equals(Vector256.Create(mask) & bits, bits);
            var score = Vector256<int>.Zero;
            for (var dimension = 0; dimension < free.Length; dimension++)
            {
                var amounts = Vector256.LoadUnsafe(ref First(free[dimension]), (nuint)row);
                fits &= Vector256.GreaterThanOrEqual(amounts, Vector256.Create(request[dimension]));
                score += amounts;
            }

            score ^= flip;
            fits &= Vector256.LessThan(score, bestScores);
            bestScores = Vector256.ConditionalSelect(fits, score, bestScores);
            bestBlocks = Vector256.ConditionalSelect(fits, Vector256.Create(row), bestBlocks);
        }

        bestScore = LeastOf(bestScores);
        if (bestScore == int.MaxValue) return BestFit.None;
        return LeastOf(Vector256.ConditionalSelect(Vector256.Equals(bestScores, Vector256.Create(bestScore)),
            bestBlocks + Vector256<int>.Indices, Vector256.Create(int.MaxValue)));
    }

    private static int LeastOf(Vector256<int> values)
    {
        var four = Vector128.Min(values.GetLower(), values.GetUpper());
        return Math.Min(Math.Min(four[0], four[1]), Math.Min(four[2], four[3]));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ref int First(int[] column) => ref MemoryMarshal.GetArrayDataReference(column);
}
