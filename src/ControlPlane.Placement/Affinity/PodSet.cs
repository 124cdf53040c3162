using System.Runtime.InteropServices;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Affinity;

/// <summary>The pods that match an affinity or spread selector, counted per row. Not thread-safe.</summary>
public class PodSet
{
    // Sparse, so that the size depends on the number of pods, not of nodes.
    private readonly Dictionary<int, int> _countOn = [];

    // The same rows as bit masks, keyed by 16-row block.
    private readonly Dictionary<int, int> _rowsIn = [];

    /// <summary>Whether none of them has a node.</summary>
    public bool IsEmpty => _countOn.Count == 0;

    /// <summary>Incremented on every change.</summary>
    internal long Version { get; private set; }

    public bool IsOn(int row) => _countOn.ContainsKey(row);

    internal int CountOn(int row) => _countOn.GetValueOrDefault(row);

    internal void Add(int row, int change)
    {
        Version++;
        Adjust(row, change);
    }

    /// <summary>Changes a count but not <see cref="Version"/>, for a trial that the caller undoes.</summary>
    internal void Adjust(int row, int change)
    {
        var count = _countOn.GetValueOrDefault(row) + change;
        if (count == 0) _countOn.Remove(row);
        else _countOn[row] = count;
        ref var bits = ref CollectionsMarshal.GetValueRefOrAddDefault(_rowsIn, row / 16, out _);
        bits = count == 0 ? bits & ~(1 << (row % 16)) : bits | (1 << (row % 16));
        if (bits == 0) _rowsIn.Remove(row / 16);
        OnCountChanged(row, count - change, count);
    }

    private protected virtual void OnCountChanged(int row, int before, int after)
    {
    }

    /// <summary>Fills a bitmap with the rows that have exactly this positive number of pods.</summary>
    /// <returns>The next higher number that a row has, or null.</returns>
    internal int? MarkRowsWith(int podCount, Span<byte> rows)
    {
        rows.Clear();
        int? next = null;
        foreach (var (row, count) in _countOn)
        {
            if (count == podCount) RowBits.Set(rows, row, true);
            else if (count > podCount) next = Math.Min(count, next ?? count);
        }

        return next;
    }

    /// <summary>Clears the bits of the rows that host any of these pods.</summary>
    internal void ExcludeOccupiedRows(Span<byte> rows)
    {
        var blocks = MemoryMarshal.Cast<byte, ushort>(rows);
        foreach (var (block, bits) in _rowsIn) blocks[block] &= (ushort)~bits;
    }

    /// <summary>
    /// Returns the number of these pods in each domain. Valid until the topology's scratch buffer is reused.
    /// </summary>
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

    /// <summary>Returns the number of these pods in each domain, counting only the given rows.</summary>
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
