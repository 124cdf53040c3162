using System.Buffers;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Affinity;

/// <summary>
/// Partitions the feasible rows into groups whose rows have equal scores. An app of three pods in three zones has at
/// most six groups, however many nodes there are.
/// </summary>
internal ref struct RowGroups
{
    public const int CountMax = 64;

    // Each different number of pods on a node costs a pass over the pods.
    private const int PodCountsMax = 8;

    // One bitmap for each group, and two more as scratch space.
    private readonly byte[] _bitmaps;
    private readonly int _length;

    /// <param name="rows">A bitmap with at least one row.</param>
    public RowGroups(ReadOnlySpan<byte> rows)
    {
        _length = rows.Length;
        _bitmaps = ArrayPool<byte>.Shared.Rent((CountMax + 2) * _length);
        rows.CopyTo(_bitmaps);
        Count = 1;
    }

    public int Count { get; private set; }

    /// <summary>A group's bitmap, which is never empty.</summary>
    public readonly Span<byte> this[int group] => _bitmaps.AsSpan(group * _length, _length);

    /// <returns>False if there would be too many groups.</returns>
    public bool TrySplit(AffinityProfile preferences)
    {
        foreach (var preference in preferences.NodePreferences)
        {
            if (!TrySplit(preference.Nodes.Rows())) return false;
        }

        foreach (var preference in preferences.PodPreferences)
        {
            if (!TrySplit(preference.Topology, preference.Pods)) return false;
        }

        foreach (var preference in preferences.SpreadPreferences)
        {
            if (!TrySplit(preference.Topology, preference.Pods) || !TrySplit(preference.Counted.Rows())) return false;
        }

        return true;
    }

    public readonly void Dispose() => ArrayPool<byte>.Shared.Return(_bitmaps);

    private bool TrySplit(Topology topology, PodSet pods)
    {
        if (!topology.HasFewDomains) return topology.IsByNode && TrySplitByPodCount(pods);

        // Each group keeps the domain of its first row. The rest becomes a new group, which is split in its turn.
        var domains = topology.DomainOfRows();
        for (var group = 0; group < Count; group++)
        {
            if (!TrySplit(group, topology.RowsOf(domains[RowBits.First(this[group])]))) return false;
        }

        return true;
    }

    private bool TrySplitByPodCount(PodSet pods)
    {
        var marked = this[CountMax + 1];
        int? podCount = 1;
        for (var pass = 0; pass < PodCountsMax && podCount is not null; pass++)
        {
            podCount = pods.MarkRowsWith(podCount.Value, marked);
            if (!TrySplit(marked)) return false;
        }

        return podCount is null;
    }

    private bool TrySplit(scoped ReadOnlySpan<byte> kept)
    {
        for (var group = Count - 1; group >= 0; group--)
        {
            if (!TrySplit(group, kept)) return false;
        }

        return true;
    }

    private bool TrySplit(int group, scoped ReadOnlySpan<byte> kept)
    {
        var rest = this[Count];
        this[group].CopyTo(rest);
        RowBits.Remove(rest, kept);
        if (RowBits.First(rest) < 0 || rest.SequenceEqual(this[group])) return true;
        if (Count == CountMax) return false;
        RowBits.Remove(this[group], rest);
        Count++;
        return true;
    }
}
