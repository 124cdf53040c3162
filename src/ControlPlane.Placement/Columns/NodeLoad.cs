using ControlPlane.Placement.Kernels;

namespace ControlPlane.Placement.Columns;

/// <summary>How full each node and the cluster are, as fractions of what is allocatable (ADR 34).</summary>
/// <remarks>By free amounts instead, the largest node would get every small service.</remarks>
internal sealed class NodeLoad(NodeTable table)
{
    // Beyond this, the gaps that balancing leaves would keep large pods from starting.
    private const int BalancedPercentMax = 60;

    // The score of a node on which one resource is entirely free.
    private const int Whole = 1 << 22;

    private readonly AmountColumn _emptiness = new(0, isScaled: false);
    private Margin[] _margins = [];
    private Int128 _cpuMargin;
    private Int128 _memoryMargin;
    private long _changesSeen = -1;

    /// <summary>Whether pods request less than 60% of the CPU and memory of the nodes that accept any pod.</summary>
    public bool IsLight
    {
        get
        {
            Refresh();
            return _cpuMargin > 0 && _memoryMargin > 0;
        }
    }

    /// <summary>Returns the row with the largest free fractions of CPU, memory and pod slots together.</summary>
    /// <returns><see cref="BestFit.None"/> if the bitmap is empty.</returns>
    public int EmptiestOf(ReadOnlySpan<byte> rows)
    {
        Refresh();
        var any = new Demand([_emptiness.Exact], [0], [_emptiness.Coarse], [0], isExact: true);
        return BestFit.Choose(any, rows, 0, table.RowCount, isSpreading: true, out _);
    }

    private void Refresh()
    {
        if (_margins.Length < table.RowCount)
        {
            Array.Resize(ref _margins, BestFit.Padded(2 * table.RowCount));
            _emptiness.Grow(_margins.Length, 0);
        }

        var open = table.OpenNodes.Rows();
        foreach (var row in table.ChangedSince(_changesSeen))
        {
            var margin = RowBits.Has(open, row)
                ? new Margin(MarginOf(row, NodeTable.CpuResource), MarginOf(row, NodeTable.MemoryResource))
                : default;
            _cpuMargin += margin.Cpu - _margins[row].Cpu;
            _memoryMargin += margin.Memory - _margins[row].Memory;
            _margins[row] = margin;
            _emptiness.Set(row, FreePartOf(row, NodeTable.CpuResource) + FreePartOf(row, NodeTable.MemoryResource)
                + FreePartOf(row, NodeTable.PodsResource));
        }

        _changesSeen = table.ChangeCount;
    }

    private Int128 MarginOf(int row, int resource)
    {
        Int128 allocatable = table.AllocatableOf(row, resource);
        var requested = allocatable - table.FreeOf(row, resource);
        return (BalancedPercentMax * allocatable) - (100 * requested);
    }

    private long FreePartOf(int row, int resource)
    {
        var free = table.FreeOf(row, resource);
        return free <= 0 ? 0 : (long)((double)free / table.AllocatableOf(row, resource) * Whole);
    }

    /// <summary>What a node has left below the threshold, in hundredths of each unit. Negative above it.</summary>
    private readonly record struct Margin(Int128 Cpu, Int128 Memory);
}
