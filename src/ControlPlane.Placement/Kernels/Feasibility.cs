using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Intrinsics;

namespace ControlPlane.Placement.Kernels;

/// <summary>Finds the rows that fit a pod, for scoring rules other than best fit.</summary>
internal static class Feasibility
{
    /// <summary>Returns a bit mask of the fitting rows in a block of 16.</summary>
    /// <param name="eligible">A bitmap of the rows to consider.</param>
    /// <param name="from">The first row, a multiple of <see cref="BestFit.RowBlock"/>.</param>
    /// <param name="rowCount">The total number of rows.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static uint Of(in Demand demand, ReadOnlySpan<byte> eligible, int from, int rowCount)
    {
        var open = (uint)MemoryMarshal.Read<ushort>(eligible[(from >> 3)..]);
        if (from + BestFit.RowBlock > rowCount) open &= (1U << (rowCount - from)) - 1;
        for (var dimension = 0; open != 0 && dimension < demand.CoarseFree.Length; dimension++)
        {
            var amounts = Vector512.LoadUnsafe(
                ref MemoryMarshal.GetArrayDataReference(demand.CoarseFree[dimension]), (nuint)from);
            open &= (uint)Vector512.GreaterThanOrEqual(amounts, Vector512.Create(demand.CoarseRequest[dimension]))
                .ExtractMostSignificantBits();
        }

        return demand.IsExact || open == 0 ? open : FilterExact(demand, open, from);
    }

    /// <summary>Clears the bits of rows that do not fit.</summary>
    /// <param name="rows">A row bitmap, lowest bit first.</param>
    /// <returns>Whether any row remains.</returns>
    public static bool Filter(Demand demand, Span<byte> rows, int rowCount)
    {
        for (var from = 0; from < rowCount; from += BestFit.RowBlock)
        {
            var open = (ushort)Of(demand, rows, from, rowCount);
            MemoryMarshal.Write(rows[(from >> 3)..], in open);
        }

        return rows.ContainsAnyExcept((byte)0);
    }

    private static uint FilterExact(in Demand demand, uint open, int from)
    {
        for (var rest = open; rest != 0; rest &= rest - 1)
        {
            var bit = BitOperations.TrailingZeroCount(rest);
            if (!demand.Fits(from + bit)) open &= ~(1U << bit);
        }

        return open;
    }
}
