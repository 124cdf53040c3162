using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Packing;

/// <summary>Protects non-GPU nodes for pods with large CPU or memory requests. A node's index is its row.</summary>
/// <param name="isCpuOnly">Returns whether a row is a node without GPUs.</param>
internal sealed class ProtectedCpuNodes(NodeTable table, Func<int, bool> isCpuOnly) : ProtectedNodes<PodSize>
{
    private long _changesSeen = -1;
    private int _epochSeen = -1;

    /// <summary>Resets the state for the table's current nodes.</summary>
    public void Reset() => Reset(table.RowCount);

    protected override void RefreshNodes()
    {
        if (_epochSeen != Epoch) _changesSeen = -1;
        _epochSeen = Epoch;
        foreach (var row in table.ChangedSince(_changesSeen)) RefreshNode(row, table.VersionOf(row));
        _changesSeen = table.ChangeCount;
    }

    protected override bool IsSmaller(PodSize pod, PodSize big) =>
        pod != big && pod.CpuMilli <= big.CpuMilli && pod.MemoryMib <= big.MemoryMib;

    protected override bool CanFit(int node, PodSize big) => isCpuOnly(node) && HasCapacity(node, big, 0, 0);

    protected override bool CanFit(int node, PodSize big, PodSize besides) =>
        HasCapacity(node, big, besides.CpuMilli, besides.MemoryMib);

    private bool HasCapacity(int row, PodSize big, long cpuMilli, long memoryMib) =>
        table.FreeOf(row, NodeTable.CpuResource) - cpuMilli >= big.CpuMilli
            && (table.FreeOf(row, NodeTable.MemoryResource) >> 20) - memoryMib >= big.MemoryMib;
}
