using System.Buffers;
using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;

namespace ControlPlane.Scheduler.Neighbours;

/// <summary>Scores the feasible nodes by a pod's preferences.</summary>
/// <remarks>
/// As in kube-scheduler, each kind of preference scores a node from 0 to 100, and all kinds have equal weight. Scores
/// are integers, so every leader makes the same choice.
/// </remarks>
internal static class Ranking
{
    private const int PointsMax = 100;

    /// <summary>Clears all rows except the highest-scoring ones.</summary>
    /// <param name="rows">A bitmap of the feasible nodes.</param>
    public static void KeepBest(Neighbourhood wishes, Span<byte> rows, int rowCount)
    {
        var space = ArrayPool<long>.Shared.Rent(2 * rowCount);
        var points = space.AsSpan(0, rowCount);
        var part = space.AsSpan(rowCount, rowCount);
        points.Clear();
        if (!wishes.NodeWishes.IsEmpty)
        {
            part.Clear();
            foreach (var wish in wishes.NodeWishes) Add(wish, part);
            AddPoints(points, part, rows, least: 0);
        }

        if (!wishes.NeighbourWishes.IsEmpty)
        {
            part.Clear();
            foreach (var wish in wishes.NeighbourWishes) Add(wish, part);
            AddPoints(points, part, rows, RangeOf(part, rows).Least);
        }

        if (!wishes.SpreadWishes.IsEmpty)
        {
            CountSpread(wishes.SpreadWishes, part, rows);
            AddPoints(points, part, rows, least: 0);
        }

        var best = RangeOf(points, rows).Most;
        for (var row = 0; row < rowCount; row++)
        {
            if (points[row] < best) rows[row >> 3] &= (byte)~(1 << (row & 7));
        }

        ArrayPool<long>.Shared.Return(space);
    }

    private static void Add(NodeWish wish, Span<long> part)
    {
        var nodes = wish.Nodes.Rows();
        for (var row = 0; row < part.Length; row++)
        {
            if (RowBits.Has(nodes, row)) part[row] += wish.Weight;
        }
    }

    private static void Add(NeighbourWish wish, Span<long> part)
    {
        var counts = wish.Pods.CountIn(wish.Topology);
        var domains = wish.Topology.DomainOfRows();
        for (var row = 0; row < part.Length; row++)
        {
            if (domains[row] != Topology.None) part[row] += (long)wish.Weight * counts[domains[row]];
        }
    }

    /// <summary>
    /// Scores nodes higher the fewer matching pods their domains have. A node outside any domain scores 0.
    /// </summary>
    private static void CountSpread(ImmutableArray<SpreadWish> wishes, Span<long> part, ReadOnlySpan<byte> rows)
    {
        const long Outside = long.MaxValue / 4;
        part.Clear();
        foreach (var wish in wishes)
        {
            // Weight a pod more if there are many small domains, so that it counts more per node than per zone.
            var domainCount = wish.Topology.CountDomains(rows);
            var weight = (long)Math.Round(Math.Log(domainCount + 2) * 1024);
            var counts = wish.Pods.CountIn(wish.Topology, wish.Counted.Rows());
            var domains = wish.Topology.DomainOfRows();
            for (var row = 0; row < part.Length; row++)
            {
                if (domains[row] == Topology.None) part[row] = Outside;
                else if (part[row] != Outside) part[row] += weight * counts[domains[row]];
            }
        }

        var (least, most) = (long.MaxValue, 0L);
        for (var row = 0; row < part.Length; row++)
        {
            if (!RowBits.Has(rows, row) || part[row] == Outside) continue;
            (least, most) = (Math.Min(least, part[row]), Math.Max(most, part[row]));
        }

        for (var row = 0; row < part.Length; row++)
        {
            // With no matching pods, all domains score the same, and higher than nodes in no domain.
            part[row] = part[row] == Outside ? 0 : most == 0 ? 1 : most + least - part[row];
        }
    }

    private static void AddPoints(Span<long> points, ReadOnlySpan<long> part, ReadOnlySpan<byte> rows, long least)
    {
        var most = RangeOf(part, rows).Most;
        if (most <= least) return;
        for (var row = 0; row < part.Length; row++)
        {
            if (RowBits.Has(rows, row)) points[row] += PointsMax * (part[row] - least) / (most - least);
        }
    }

    private static (long Least, long Most) RangeOf(ReadOnlySpan<long> part, ReadOnlySpan<byte> rows)
    {
        var (least, most) = (long.MaxValue, long.MinValue);
        for (var row = 0; row < part.Length; row++)
        {
            if (!RowBits.Has(rows, row)) continue;
            (least, most) = (Math.Min(least, part[row]), Math.Max(most, part[row]));
        }

        return (least, most);
    }
}
