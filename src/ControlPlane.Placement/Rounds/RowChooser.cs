using System.Buffers;
using ControlPlane.Placement.Affinity;
using ControlPlane.Placement.Columns;
using ControlPlane.Placement.Kernels;
using ControlPlane.Placement.Packing;

namespace ControlPlane.Placement.Rounds;

/// <summary>Chooses rows pod by pod within one round, caching the last choice to avoid full scans.</summary>
internal struct RowChooser(NodeTable table, NodePacking? packing)
{
    private PodClass? _lastClass;
    private int _lastRow = BestFit.None;

    // The GPUs that packing chose for the current pod.
    private GpuSet _chosenGpus;

    /// <summary>The GPUs of the most recently placed pod.</summary>
    public GpuSet LastGpus { get; private set; }

    /// <summary>Chooses a row for a pod and allocates its requests in the table.</summary>
    /// <returns><see cref="BestFit.None"/> if no node fits.</returns>
    public int Place(PodClass wanted)
    {
        var row = BestFit.None;
        if (ReferenceEquals(wanted, _lastClass)
            && !wanted.IsSpreading && !wanted.IsBalanced && wanted.Affinity.IsStatic
            && _lastRow != BestFit.None && Fits(_lastRow, wanted))
        {
            // The fullest fitting node only got fuller and nothing else changed, so it is still the best.
            row = _lastRow;
        }
        else if (!wanted.IsKnownUnschedulable(table))
        {
            row = Choose(wanted);
            // Placements never free capacity, so skip this class until resources are released or its inter-pod rules
            // are affected.
            if (row == BestFit.None) wanted.MarkUnschedulable(table);
        }

        if (row != BestFit.None) LastGpus = wanted.Assign(table, row, _chosenGpus);
        _lastClass = wanted;
        // With learned packing, the best node for this pod need not be the best for the next.
        _lastRow = packing is not null && (packing.CpuOnly.IsReady || (row != BestFit.None && packing.Gpus.Has(row)))
            ? BestFit.None
            : row;
        _chosenGpus = default;
        return row;
    }

    /// <summary>Returns the row that such a pod would get now, or <see cref="BestFit.None"/>.</summary>
    public int Preview(PodClass wanted)
    {
        var row = Choose(wanted);
        _chosenGpus = default;
        if (row == BestFit.None) wanted.MarkUnschedulable(table);
        return row;
    }

    private int Choose(PodClass wanted)
    {
        var admitted = wanted.AdmittedIn(table);
        var dimensions = wanted.Dimensions;
        var free = wanted.Columns;
        var coarseFree = wanted.CoarseColumns;
        var isExact = true;
        Span<long> request = stackalloc long[dimensions.Length];
        Span<int> coarseRequest = stackalloc int[dimensions.Length];
        for (var dimension = 0; dimension < dimensions.Length; dimension++)
        {
            var (resource, amount) = dimensions[dimension];
            var column = table.FreeColumn(resource);
            if (free[dimension] != column.Exact)
            {
                free[dimension] = column.Exact;
                coarseFree[dimension] = column.Coarse;
            }

            request[dimension] = amount;
            coarseRequest[dimension] = column.CoarseOf(amount);
            isExact &= column.IsExactlyRepresentable(amount);
        }

        var cpuPacking = packing?.CpuOnly is { IsReady: true } ready && wanted.Shape.Size is not null
            && !wanted.IsSpreading
            ? ready
            : null;
        var scan = new NodeScan(wanted, new(free, request, coarseFree, coarseRequest, isExact),
            cpuPacking, cpuPacking?.StateFor(wanted.Shape) ?? default);
        var row = Best(wanted, scan, admitted.Preferred, isPreferred: true);
        // Use an avoided node (PreferNoSchedule) only if no preferred node fits.
        return row == BestFit.None && admitted.AvoidedCount > 0
            ? Best(wanted, scan, admitted.Eligible, isPreferred: false)
            : row;
    }

    private int Best(PodClass wanted, in NodeScan scan, ReadOnlySpan<byte> rows, bool isPreferred)
    {
        var affinity = wanted.Affinity;
        var gpuMilli = table.GpuMilliOf(wanted.Dimensions);
        var isPacking = packing?.Gpus.HasRows == true;
        var isBalancing = wanted.IsBalanced && table.Load.IsLight;
        if (affinity.IsStatic && !affinity.HasPreferences && gpuMilli == 0 && !isPacking && !isBalancing)
        {
            return (isPreferred ? wanted.BestPreferred : wanted.BestEligible).Choose(table, scan, rows);
        }

        var length = BestFit.Padded(table.RowCount) / 8;
        var space = ArrayPool<byte>.Shared.Rent(2 * length);
        var open = space.AsSpan(0, length);
        rows[..length].CopyTo(open);
        foreach (var rule in affinity.Rules) rule.Filter(open);
        if (gpuMilli > 0 && (!isPacking || affinity.HasPreferences)) table.Gpus.Filter(gpuMilli, open, table.RowCount);
        if ((affinity.HasPreferences || isBalancing) && Feasibility.Filter(scan.Demand, open, table.RowCount))
        {
            PreferenceScoring.RetainBest(affinity, open, table.RowCount);
        }

        var row = BestFit.None;
        if (!isPacking || gpuMilli == 0)
        {
            // Pods without GPUs avoid GPU nodes for as long as possible.
            var others = space.AsSpan(length, length);
            open.CopyTo(others);
            if (isPacking) packing!.Gpus.ExcludeGpuNodes(others);
            row = isBalancing ? table.Load.EmptiestOf(others) : scan.ChooseOfAll(table, others);
        }

        if (isPacking && row == BestFit.None)
        {
            row = isBalancing ? table.Load.EmptiestOf(open) : packing!.Gpus.Choose(wanted.Shape, open, out _chosenGpus);
        }

        ArrayPool<byte>.Shared.Return(space);
        return row;
    }

    private readonly bool Fits(int row, PodClass wanted)
    {
        foreach (var asked in wanted.Dimensions)
        {
            if (table.UsableOf(row, asked) < asked.Amount) return false;
        }

        return true;
    }
}
