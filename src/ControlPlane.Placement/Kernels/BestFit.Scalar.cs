using System.Runtime.CompilerServices;

namespace ControlPlane.Placement.Kernels;

/// <summary>The scalar reference implementation of <see cref="BestFit"/>.</summary>
internal static class BestFitScalar
{
    public static int Choose(
        Demand demand, ReadOnlySpan<byte> eligible, int from, int rowCount, bool isSpreading, out int bestScore)
    {
        var best = BestFit.None;
        bestScore = int.MaxValue;
        for (var row = from; row < rowCount; row++)
        {
            if ((eligible[row >> 3] >> (row & 7) & 1) == 0 || !demand.Fits(row)) continue;
            var score = isSpreading ? ~demand.FreeOf(row) : demand.FreeOf(row);
            if (score < bestScore)
            {
                best = row;
                bestScore = score;
            }
        }

        return best;
    }

    /// <summary>Chooses the best of a short, sorted list of rows.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public static int Choose(Demand demand, ReadOnlySpan<int> rows, bool isSpreading)
    {
        var best = BestFit.None;
        var bestScore = int.MaxValue;
        var flip = isSpreading ? -1 : 0;
        foreach (var row in rows)
        {
            var score = demand.FreeOf(row) ^ flip;
            if (score < bestScore && demand.Fits(row))
            {
                best = row;
                bestScore = score;
            }
        }

        return best;
    }
}
