using System.Runtime.InteropServices;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Packing;

namespace ControlPlane.Placement.Rounds;

/// <summary>One scan of the nodes for a pod, scored by <see cref="BestFit"/> or by the learned packing.</summary>
/// <param name="packing">Null for best fit.</param>
/// <param name="state">The packing state.</param>
internal readonly ref struct NodeScan(PodClass pod, Demand demand, CpuPacking? packing, CpuPackingState state)
{
    // A vector scan covers this many rows in the time of one scalar row.
    private const int RowsPerCandidate = 4;

    // A field, so that callers can pass it by reference.
    public readonly Demand Demand = demand;

    /// <summary>
    /// Scans with the same state give a node the same score, as long as its free amounts are unchanged.
    /// </summary>
    public CpuPackingState State => state;

    /// <summary>The number of rows that a full scan covers in the time of one <see cref="ScoreOf"/>.</summary>
    public int RowsPerChange => packing is null ? 64 : 32;

    /// <summary>
    /// Returns the score that <see cref="Choose"/> gives a row, or <see cref="long.MaxValue"/> if it does not fit.
    /// </summary>
    public long ScoreOf(int row)
    {
        if (!Demand.Fits(row)) return long.MaxValue;
        if (packing is not null) return packing.ScoreOf(pod.Shape, state, Demand, row);
        return pod.IsSpreading ? ~Demand.FreeOf(row) : Demand.FreeOf(row);
    }

    /// <summary>Returns the eligible rows that pass the <see cref="NodePrefilter"/>.</summary>
    public ReadOnlySpan<byte> Prefilter(NodeTable table, ReadOnlySpan<byte> eligible) =>
        MemoryMarshal.AsBytes(table.Prefilter.Filter(pod.Dimensions, eligible, out _));

    /// <summary>Chooses among all rows.</summary>
    public int ChooseOfAll(NodeTable table, ReadOnlySpan<byte> eligible)
    {
        var left = table.Prefilter.Filter(pod.Dimensions, eligible, out var count);
        if (packing is not null) return packing.Choose(pod.Shape, state, Demand, table.Prefilter.List(left));
        return count * RowsPerCandidate > table.RowCount
            ? Choose(MemoryMarshal.AsBytes(left), 0, table.RowCount, out _)
            : BestFitScalar.Choose(Demand, table.Prefilter.List(left), pod.IsSpreading);
    }

    /// <summary>Chooses among a range of rows.</summary>
    /// <param name="eligible">A row bitmap.</param>
    /// <param name="from">The first row, a multiple of <see cref="BestFit.RowBlock"/>.</param>
    /// <param name="rowCount">The exclusive end row.</param>
    /// <param name="bestScore">The chosen row's score. Lower is better.</param>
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
