using System.Runtime.InteropServices;
using ControlPlane.Scheduler.Columns;
using ControlPlane.Scheduler.Kernels;
using ControlPlane.Scheduler.Packing;

namespace ControlPlane.Scheduler.Rounds;

/// <summary>One look of a pod at nodes, by the rule that counts for it: <see cref="BestFit"/>, or what packing has
/// learnt.</summary>
/// <param name="packing">Null: best fit.</param>
/// <param name="state">Of packing.</param>
internal readonly ref struct PodLook(PodClass pod, Demand demand, PlainPacking? packing, PlainPackingState state)
{
    // Vectors read so many rows in the time that one row takes alone.
    private const int RowsPerCandidate = 4;

    // A field, so that callers can refer to it without a copy.
    public readonly Demand Demand = demand;

    /// <summary>Two looks in one state give a node the same score, as long as its free amounts are the same.</summary>
    public PlainPackingState State => state;

    /// <summary>The number of rows that a look at all passes in the time of one <see cref="ScoreOf"/>.</summary>
    public int RowsPerChange => packing is null ? 64 : 32;

    /// <summary>The score that <see cref="Choose"/> gives a row. <see cref="long.MaxValue"/>: it has no room.</summary>
    public long ScoreOf(int row) => !Demand.Fits(row) ? long.MaxValue
        : packing is not null ? packing.ScoreOf(pod.Shape, state, Demand, row)
        : pod.IsSpreading ? ~Demand.FreeOf(row) : Demand.FreeOf(row);

    /// <summary>The eligible rows that pass the <see cref="RowSieve"/>.</summary>
    public ReadOnlySpan<byte> Sift(NodeTable table, ReadOnlySpan<byte> eligible) =>
        MemoryMarshal.AsBytes(table.Sieve.Sift(pod.Dimensions, eligible, out _));

    /// <summary>Chooses among all rows.</summary>
    public int ChooseOfAll(NodeTable table, ReadOnlySpan<byte> eligible)
    {
        var left = table.Sieve.Sift(pod.Dimensions, eligible, out var count);
        if (packing is not null) return packing.Choose(pod.Shape, state, Demand, table.Sieve.List(left));
        return count * RowsPerCandidate > table.RowCount
            ? Choose(MemoryMarshal.AsBytes(left), 0, table.RowCount, out _)
            : BestFitScalar.Choose(Demand, table.Sieve.List(left), pod.IsSpreading);
    }

    /// <summary>Chooses among some rows.</summary>
    /// <param name="eligible">One bit a row.</param>
    /// <param name="from">The first row, a multiple of <see cref="BestFit.RowBlock"/>.</param>
    /// <param name="rowCount">The row after the last.</param>
    /// <param name="bestScore">Out: the least is the best.</param>
    public int Choose(ReadOnlySpan<byte> eligible, int from, int rowCount, out long bestScore)
    {
        if (packing is not null)
        {
            return packing.Choose(pod.Shape, state, Demand, eligible, from, rowCount, out bestScore);
        }

        var row = BestFit.Choose(Demand, eligible, from, rowCount, pod.IsSpreading, out var score);
        bestScore = row == BestFit.None ? long.MaxValue : score;
        return row;
    }
}
