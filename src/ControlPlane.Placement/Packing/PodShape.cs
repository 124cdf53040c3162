using System.Collections.Immutable;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Packing;

/// <summary>A pod class's requests and its packing statistics.</summary>
internal sealed class PodShape(ImmutableArray<ResourceAmount> requests) : ICountedPod
{
    public ImmutableArray<ResourceAmount> Requests => requests;

    public int RunningCount { get; private set; }

    public double SeenCount { get; set; }

    /// <summary>The size bucket. Null if no such pod has arrived or it requests GPUs.</summary>
    public PodSize? Size { get; private set; }

    /// <summary>A bit mask of the GPU models that the pod can use.</summary>
    public uint Models { get; set; }

    public int CpuMilli { get; private set; }

    public int MemoryMib { get; private set; }

    /// <summary>The requested milli-GPUs: 0 for none, and below 1000 for a fraction of one GPU.</summary>
    public int GpuMilli { get; private set; }

    public int GpuCount => (GpuMilli + GpuColumn.Whole - 1) / GpuColumn.Whole;

    /// <summary>The milli-GPUs used on each of its GPUs.</summary>
    public int PartMilli => Math.Min(GpuMilli, GpuColumn.Whole);

    public bool IsFractional => GpuMilli is > 0 and < GpuColumn.Whole;

    /// <summary>The cached costs, or null if they were evicted or never computed.</summary>
    public RowCosts? Costs { get; set; }

    /// <summary>The node version for which <see cref="Models"/> and the amounts are valid.</summary>
    public int NodesSeen { get; set; }

    /// <summary>Adjusts the number of assigned pods of this shape.</summary>
    public void CountRunning(int change)
    {
        RunningCount += change;
        Size?.RunningCount += change;
    }

    /// <summary>Moves the shape's pods into a size bucket.</summary>
    public void Join(PodSize size)
    {
        Size?.RunningCount -= RunningCount;
        Size = size;
        size.RunningCount += RunningCount;
    }

    /// <summary>Extracts the requests that packing uses.</summary>
    public void Measure(NodeTable table)
    {
        CpuMilli = Bounded(NodeTable.AmountOf(requests, NodeTable.CpuResource));
        MemoryMib = Bounded(NodeTable.AmountOf(requests, NodeTable.MemoryResource) >> 20);
        GpuMilli = Bounded(table.GpuMilliOf(requests));
    }

    /// <summary>Returns whether a node has the resources for one more such pod, ignoring constraints.</summary>
    public bool FitsOn(NodeTable table, int row)
    {
        foreach (var request in requests)
        {
            if (request.Amount > 0 && table.UsableOf(row, request) < request.Amount) return false;
        }

        return true;
    }

    /// <summary>Clamps an amount to 32 bits, which no node exceeds.</summary>
    internal static int Bounded(long amount) => (int)Math.Clamp(amount, 0, int.MaxValue / 2);
}

/// <summary>The cost of placing a pod on each GPU node.</summary>
internal sealed class RowCosts(int rowCount)
{
    /// <summary>The cost on a node that does not fit the pod.</summary>
    public const int None = int.MaxValue;

    /// <summary>The version of the learned model for which the costs are valid.</summary>
    public int Epoch { get; set; }

    public int[] Cost { get; } = new int[rowCount];

    /// <summary>The GPU for a fractional request, otherwise -1.</summary>
    public sbyte[] Gpu { get; } = new sbyte[rowCount];

    /// <summary>The row version at which each cost was computed, or 0 if never.</summary>
    public int[] SeenAt { get; } = new int[rowCount];
}
