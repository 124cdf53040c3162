using System.Runtime.InteropServices;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Affinity;

/// <summary>
/// The replicas of one workload, which prefer the nodes that have the fewest of them, and among those the zones that
/// do. Not thread-safe.
/// </summary>
/// <param name="reachable">The nodes whose replicas count toward their zone.</param>
public sealed class ReplicaSpread(Topology zones, NodeFilter reachable) : PodSet
{
    // Element N has the rows with more than N replicas, as bit masks keyed by 16-row block. Every pod of a Deployment
    // takes this path, so it must not cost a lookup per node.
    private readonly List<Dictionary<int, int>> _rowsAbove = [];

    /// <summary>Whether some node has more than one replica.</summary>
    public bool SharesNode => _rowsAbove.Count > 1;

    /// <summary>Clears all rows except the preferred ones. At least one remains, if there was any.</summary>
    internal void RetainBest(Span<byte> rows)
    {
        if (_rowsAbove.Count == 0) return;
        RetainEmptiestNodes(MemoryMarshal.Cast<byte, ushort>(rows));
        if (zones.DomainCount > 1) RetainEmptiestZones(rows);
    }

    private protected override void OnCountChanged(int row, int before, int after)
    {
        var bit = 1 << (row % 16);
        for (var level = before; level < after; level++)
        {
            if (level == _rowsAbove.Count) _rowsAbove.Add([]);
            CollectionsMarshal.GetValueRefOrAddDefault(_rowsAbove[level], row / 16, out _) |= bit;
        }

        for (var level = before - 1; level >= after; level--)
        {
            var blocks = _rowsAbove[level];
            if ((blocks[row / 16] &= ~bit) == 0) blocks.Remove(row / 16);
            if (blocks.Count == 0) _rowsAbove.RemoveAt(level);
        }
    }

    private void RetainEmptiestNodes(Span<ushort> blocks)
    {
        var blockCount = blocks.Length - blocks.Count((ushort)0);

        // Find the lowest count that some row does not exceed.
        var low = 0;
        var high = _rowsAbove.Count;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (CountCoveredBlocks(blocks, _rowsAbove[middle]) == blockCount) low = middle + 1;
            else high = middle;
        }

        if (low == _rowsAbove.Count) return;
        foreach (var (block, bits) in _rowsAbove[low]) blocks[block] &= (ushort)~bits;
    }

    private static int CountCoveredBlocks(ReadOnlySpan<ushort> blocks, Dictionary<int, int> covering)
    {
        var count = 0;
        foreach (var (block, bits) in covering)
        {
            if (blocks[block] != 0 && (blocks[block] & ~bits) == 0) count++;
        }

        return count;
    }

    // A node without a zone shares a known failure domain with no replica, so it is never cleared.
    private void RetainEmptiestZones(Span<byte> rows)
    {
        var counts = CountIn(zones, reachable.Rows());
        zones.RetainWithin(rows, counts, 0, zones.LeastOf(counts, rows), needsDomain: false);
    }
}
