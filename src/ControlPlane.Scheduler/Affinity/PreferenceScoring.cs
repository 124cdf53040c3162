using System.Buffers;
using System.Collections.Immutable;
using ControlPlane.Scheduler.Columns;

namespace ControlPlane.Scheduler.Affinity;

/// <summary>Scores the feasible nodes by a pod's preferences.</summary>
/// <remarks>
/// As in kube-scheduler, each kind of preference scores a node from 0 to 100, and all kinds have equal weight. Scores
/// are integers, so every leader makes the same choice.
/// </remarks>
internal static class PreferenceScoring
{
    private const int PointsMax = 100;

    /// <summary>Clears all rows except the most preferred ones.</summary>
    /// <param name="rows">A bitmap of the feasible nodes.</param>
    public static void RetainBest(AffinityProfile preferences, Span<byte> rows, int rowCount)
    {
        if (!preferences.HasOwnPreferences) preferences.Replicas?.RetainBest(rows);
        if (preferences.HasScores) RetainHighestScores(preferences, rows, rowCount);
        if (preferences.HasOwnPreferences) preferences.Replicas?.RetainBest(rows);
    }

    private static void RetainHighestScores(AffinityProfile preferences, Span<byte> rows, int rowCount)
    {
        var space = ArrayPool<long>.Shared.Rent(2 * rowCount);
        var points = space.AsSpan(0, rowCount);
        var part = space.AsSpan(rowCount, rowCount);
        points.Clear();
        if (!preferences.NodePreferences.IsEmpty)
        {
            part.Clear();
            foreach (var preference in preferences.NodePreferences) Add(preference, part);
            AddPoints(points, part, rows, least: 0);
        }

        if (!preferences.PodPreferences.IsEmpty)
        {
            part.Clear();
            foreach (var preference in preferences.PodPreferences) Add(preference, part);
            AddPoints(points, part, rows, RangeOf(part, rows).Least);
        }

        if (!preferences.SpreadPreferences.IsEmpty)
        {
            CountSpread(preferences.SpreadPreferences, part, rows);
            AddPoints(points, part, rows, least: 0);
        }

        var best = RangeOf(points, rows).Most;
        for (var row = 0; row < rowCount; row++)
        {
            if (points[row] < best) rows[row >> 3] &= (byte)~(1 << (row & 7));
        }

        ArrayPool<long>.Shared.Return(space);
    }

    private static void Add(NodePreference preference, Span<long> part)
    {
        var nodes = preference.Nodes.Rows();
        for (var row = 0; row < part.Length; row++)
        {
            if (RowBits.Has(nodes, row)) part[row] += preference.Weight;
        }
    }

    private static void Add(PodPreference preference, Span<long> part)
    {
        var counts = preference.Pods.CountIn(preference.Topology);
        var domains = preference.Topology.DomainOfRows();
        for (var row = 0; row < part.Length; row++)
        {
            if (domains[row] != Topology.None) part[row] += (long)preference.Weight * counts[domains[row]];
        }
    }

    /// <summary>
    /// Scores nodes higher the fewer matching pods their domains have. A node outside any domain scores 0.
    /// </summary>
    private static void CountSpread(
        ImmutableArray<SpreadPreference> preferences, Span<long> part, ReadOnlySpan<byte> rows)
    {
        const long Outside = long.MaxValue / 4;
        part.Clear();
        foreach (var preference in preferences)
        {
            // Weight a pod more if there are many small domains, so that it counts more per node than per zone.
            var domainCount = preference.Topology.CountDomains(rows);
            var weight = (long)Math.Round(Math.Log(domainCount + 2) * 1024);
            var counts = preference.Pods.CountIn(preference.Topology, preference.Counted.Rows());
            var domains = preference.Topology.DomainOfRows();
            for (var row = 0; row < part.Length; row++)
            {
                if (domains[row] == Topology.None) part[row] = Outside;
                else if (part[row] != Outside) part[row] += weight * counts[domains[row]];
            }
        }

        var least = long.MaxValue;
        var most = 0L;
        for (var row = 0; row < part.Length; row++)
        {
            if (!RowBits.Has(rows, row) || part[row] == Outside) continue;
            least = Math.Min(least, part[row]);
            most = Math.Max(most, part[row]);
        }

        for (var row = 0; row < part.Length; row++)
        {
            // With no matching pods, all domains score the same, and higher than nodes in no domain.
            if (part[row] == Outside) part[row] = 0;
            else part[row] = most == 0 ? 1 : most + least - part[row];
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
        var least = long.MaxValue;
        var most = long.MinValue;
        for (var row = 0; row < part.Length; row++)
        {
            if (!RowBits.Has(rows, row)) continue;
            least = Math.Min(least, part[row]);
            most = Math.Max(most, part[row]);
        }

        return (least, most);
    }
}
