using System.Runtime.Intrinsics;

namespace ControlPlane.Placement.Kernels;

/// <summary>
/// Chooses a row for one pod: among those that fit it in every requested dimension, the one with the least capacity
/// left.
/// </summary>
/// <remarks>
/// <see cref="BestFitScalar"/> defines the result, and <see cref="BestFitVector"/> computes the same result faster. The
/// rule is best fit as in Grandl et al., "Multi-resource packing for cluster schedulers", SIGCOMM 2014, without
/// alignment.
/// </remarks>
public static class BestFit
{
    /// <summary>The result if no row fits.</summary>
    public const int None = -1;

    /// <summary>Columns are padded to a multiple of this, so that vector loops need no scalar tail.</summary>
    public const int RowBlock = 16;

    /// <summary>
    /// Returns the fitting row with the least remaining capacity, or the most when spreading. Ties go to the lowest
    /// row.
    /// </summary>
    /// <param name="eligible">A bitmap of the rows to consider, lowest bit first.</param>
    /// <param name="from">The first row, a multiple of <see cref="RowBlock"/>.</param>
    /// <param name="rowCount">The exclusive end row.</param>
    /// <param name="isSpreading">Whether to prefer the most remaining capacity.</param>
    /// <param name="bestScore">
    /// The row's score, comparable across scans for the same pod; lower is better. <see cref="int.MaxValue"/> for
    /// <see cref="None"/>.
    /// </param>
    /// <returns>A row, or <see cref="None"/>.</returns>
    internal static int Choose(
        Demand demand, ReadOnlySpan<byte> eligible, int from, int rowCount, bool isSpreading, out int bestScore)
    {
        if (Vector256.IsHardwareAccelerated)
        {
            var row = BestFitVector.Choose(demand, eligible, from, rowCount, isSpreading, out bestScore);
            if (demand.IsExact || row == None || demand.Fits(row)) return row;
        }

        // Fall back to the scalar version without SIMD, or in the rare case that rounding hid a small shortfall.
        return BestFitScalar.Choose(demand, eligible, from, rowCount, isSpreading, out bestScore);
    }

    /// <summary>Rounds <paramref name="rowCount"/> up to whole blocks.</summary>
    public static int Padded(int rowCount) => (rowCount + RowBlock - 1) / RowBlock * RowBlock;
}
