using System.Collections.Immutable;
using System.Numerics;
using System.Runtime.InteropServices;

namespace ControlPlane.Placement.Columns;

/// <summary>
/// Filters out, 64 at a time, rows that cannot be the best for a pod: those with too little CPU or memory, and those
/// identical to the preceding row, which wins the tie. A packed cluster consists mostly of full and empty nodes, so few
/// rows remain to be scored. Shared by all pod classes.
/// </summary>
internal sealed class NodePrefilter(NodeTable table)
{
    private FreeCapacityIndex? _cpu;
    private FreeCapacityIndex? _memory;

    // Rows whose free and allocatable amounts all equal those of the preceding row.
    private ulong[] _duplicates = [];
    private ulong[] _left = [];
    private int[] _rows = [];
    private long _changesSeen = -1;

    /// <summary>Returns a bitmap of the eligible rows that may be the best. Valid until the next call.</summary>
    /// <param name="count">The number of those rows.</param>
    public ReadOnlySpan<ulong> Filter(
        ImmutableArray<ResourceAmount> requests, ReadOnlySpan<byte> eligible, out int count)
    {
        Refresh();
        var cpu = _cpu!.RowsWith(NodeTable.AmountOf(requests, NodeTable.CpuResource));
        var memory = _memory!.RowsWith(NodeTable.AmountOf(requests, NodeTable.MemoryResource));
        var left = _left.AsSpan(0, (table.RowCount + 63) / 64);
        eligible[..((table.RowCount + 7) / 8)].CopyTo(MemoryMarshal.AsBytes(left));
        var duplicates = _duplicates;
        var found = 0;
        for (var word = 0; word < left.Length; word++)
        {
            var open = left[word] & cpu[word] & memory[word];
            found += BitOperations.PopCount(left[word] = open & ~(duplicates[word] & (open << 1)));
        }

        count = found;
        return left;
    }

    /// <summary>
    /// Converts the result of <see cref="Filter"/> to a sorted list of rows. Valid until the next call.
    /// </summary>
    public ReadOnlySpan<int> List(ReadOnlySpan<ulong> left)
    {
        if (_rows.Length <= left.Length * 64) _rows = new int[(_left.Length + 1) * 64];
        var count = 0;
        for (var word = 0; word < left.Length; word++)
        {
            var open = left[word];
            var at = count;
            var first = word * 64;
            count += BitOperations.PopCount(open);

            // Always write four entries; the next word overwrites any excess. A variable trip count would cost a branch
            // misprediction per word.
            do
            {
                var four = _rows.AsSpan(at, 4);
                four[0] = first + BitOperations.TrailingZeroCount(open);
                four[1] = first + BitOperations.TrailingZeroCount(open &= open - 1);
                four[2] = first + BitOperations.TrailingZeroCount(open &= open - 1);
                four[3] = first + BitOperations.TrailingZeroCount(open &= open - 1);
                at += 4;
            }
            while ((open &= open - 1) != 0);
        }

        return _rows.AsSpan(0, count);
    }

    private void Refresh()
    {
        if (table.RowCount > _duplicates.Length * 64 || _cpu?.IsValid != true || _memory?.IsValid != true)
        {
            // Leave headroom for one eighth more nodes.
            var wordCount = (table.RowCount / 56) + 1;
            _cpu = new(table.FreeColumn(NodeTable.CpuResource), wordCount);
            _memory = new(table.FreeColumn(NodeTable.MemoryResource), wordCount);
            _duplicates = new ulong[wordCount];
            _left = new ulong[wordCount];
            _changesSeen = -1;
        }

        var duplicates = MemoryMarshal.AsBytes(_duplicates.AsSpan());
        foreach (var row in table.ChangedSince(_changesSeen))
        {
            _cpu.Update(row);
            _memory.Update(row);
            if (row > 0) RowBits.Set(duplicates, row, IsDuplicate(row));
            if (row + 1 < table.RowCount) RowBits.Set(duplicates, row + 1, IsDuplicate(row + 1));
        }

        _changesSeen = table.ChangeCount;
    }

    private bool IsDuplicate(int row)
    {
        for (var resource = 0; resource < table.ResourceCount; resource++)
        {
            if (table.FreeOf(row, resource) != table.FreeOf(row - 1, resource)
                || table.AllocatableOf(row, resource) != table.AllocatableOf(row - 1, resource))
            {
                return false;
            }
        }

        return true;
    }
}
