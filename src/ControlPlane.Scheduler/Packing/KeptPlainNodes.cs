using ControlPlane.Scheduler.Columns;

namespace ControlPlane.Scheduler.Packing;

/// <summary>Protects non-GPU nodes for pods with large CPU or memory requests. A node's index is its row.</summary>
/// <param name="isPlain">Returns whether a row is a node without GPUs.</param>
internal sealed class KeptPlainNodes(NodeTable table, Func<int, bool> isPlain) : KeptNodes<PodSize>
{
    private long _changesSeen = -1;
    private int _epochSeen = -1;

    /// <summary>Resets the state for the table's current nodes.</summary>
    public void Reset() => Reset(table.RowCount);

    protected override void FollowNodes()
    {
        if (_epochSeen != Epoch) _changesSeen = -1;
        _epochSeen = Epoch;
        foreach (var row in table.ChangedSince(_changesSeen)) Follow(row, table.VersionOf(row));
        _changesSeen = table.ChangeCount;
    }

    protected override bool IsSmaller(PodSize pod, PodSize big) =>
        pod != big && pod.CpuMilli <= big.CpuMilli && pod.MemoryMib <= big.MemoryMib;

    protected override bool HasRoomFor(int node, PodSize big) => isPlain(node) && HasRoom(node, big, 0, 0);

    protected override bool HasRoomFor(int node, PodSize big, PodSize besides) =>
        HasRoom(node, big, besides.CpuMilli, besides.MemoryMib);

    private bool HasRoom(int row, PodSize big, long cpuMilli, long memoryMib) =>
        table.FreeOf(row, NodeTable.CpuResource) - cpuMilli >= big.CpuMilli
            && (table.FreeOf(row, NodeTable.MemoryResource) >> 20) - memoryMib >= big.MemoryMib;
}
