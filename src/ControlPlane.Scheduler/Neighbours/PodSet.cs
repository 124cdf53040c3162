using System.Runtime.InteropServices;
using ControlPlane.Scheduler.Columns;

namespace ControlPlane.Scheduler.Neighbours;

/// <summary>Pods that others want to be near to, or away from: the number of them on each row. One caller.</summary>
public sealed class PodSet
{
    // Only rows that have some, so that the size depends on the pods and not on the nodes.
    private readonly Dictionary<int, int> _countOn = [];

    // The same rows as bits, by block of sixteen.
    private readonly Dictionary<int, int> _rowsIn = [];

    /// <summary>Raised with every change.</summary>
    internal long Version { get; private set; }

    internal void Add(int row, int change)
    {
        Version++;
        var count = _countOn.GetValueOrDefault(row) + change;
        if (count == 0) _countOn.Remove(row);
        else _countOn[row] = count;
        ref var bits = ref CollectionsMarshal.GetValueRefOrAddDefault(_rowsIn, row / 16, out _);
        bits = count == 0 ? bits & ~(1 << (row % 16)) : bits | (1 << (row % 16));
        if (bits == 0) _rowsIn.Remove(row / 16);
    }

    /// <summary>Clears the bits of the rows that have one of these pods.</summary>
    internal void CloseOwnRows(Span<byte> rows)
    {
        var blocks = MemoryMarshal.Cast<byte, ushort>(rows);
        foreach (var (block, bits) in _rowsIn) blocks[block] &= (ushort)~bits;
    }

    /// <summary>The number of these pods in each domain. Valid until the topology counts again.</summary>
    internal Span<int> CountIn(Topology topology)
    {
        var counts = topology.Zeros();
        var domains = topology.DomainOfRows();
        foreach (var (row, count) in _countOn)
        {
            if (domains[row] != Topology.None) counts[domains[row]] += count;
        }

        return counts;
    }

    /// <summary>The same, counting only pods on some of the nodes.</summary>
    internal Span<int> CountIn(Topology topology, ReadOnlySpan<byte> rows)
    {
        var counts = topology.Zeros();
        var domains = topology.DomainOfRows();
        foreach (var (row, count) in _countOn)
        {
            if (domains[row] != Topology.None && RowBits.Has(rows, row)) counts[domains[row]] += count;
        }

        return counts;
    }
}
