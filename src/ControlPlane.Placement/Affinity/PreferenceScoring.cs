using System.Buffers;
using System.Collections.Immutable;
using ControlPlane.Placement.Columns;

namespace ControlPlane.Placement.Affinity;

/// <summary>Scores the feasible nodes by a pod's preferences.</summary>
/// <remarks>
/// As in kube-scheduler, each kind of preference scores a node from 0 to 100, and all kinds have equal weight. Scores
/// are integers, so every leader makes the same choice.
/// </remarks>
internal static class PreferenceScoring
{
    private const int PointsMax = 100;

    /// <summary>Clears all rows except the most preferred ones.</summary>
    /// <param name="rows">A bitmap of the feasible nodes, of which there is at least one.</param>
    public static void RetainBest(AffinityProfile preferences, Span<byte> rows, int rowCount)
    {
        if (!preferences.HasOwnPreferences) preferences.Replicas?.RetainBest(rows);
        if (preferences.HasScores && !TryRetainBestGroups(preferences, rows))
        {
            RetainBestRows(preferences, rows, rowCount);
        }

        if (preferences.HasOwnPreferences) preferences.Replicas?.RetainBest(rows);
        preferences.Storage?.RetainBest(rows, rowCount);
    }

    /// <summary>The fast path, which scores one row of each group. If it fails, the rows are unchanged.</summary>
    internal static bool TryRetainBestGroups(AffinityProfile preferences, Span<byte> rows)
    {
        using var groups = new RowGroups(rows);
        if (!groups.TrySplit(preferences)) return false;
        Span<int> scored = stackalloc int[groups.Count];
        for (var group = 0; group < scored.Length; group++) scored[group] = RowBits.First(groups[group]);
        Span<long> points = stackalloc long[scored.Length];
        var best = Score(preferences, rows, scored, points);
        for (var group = 0; group < scored.Length; group++)
        {
            if (points[group] < best) RowBits.Remove(rows, groups[group]);
        }

        return true;
    }

    /// <summary>The general path, which scores every row.</summary>
    internal static void RetainBestRows(AffinityProfile preferences, Span<byte> rows, int rowCount)
    {
        var scored = ArrayPool<int>.Shared.Rent(rowCount);
        var points = ArrayPool<long>.Shared.Rent(rowCount);
        var count = 0;
        for (var row = 0; row < rowCount; row++)
        {
            if (RowBits.Has(rows, row)) scored[count++] = row;
        }

        var best = Score(preferences, rows, scored.AsSpan(0, count), points.AsSpan(0, count));
        for (var i = 0; i < count; i++)
        {
            if (points[i] < best) RowBits.Set(rows, scored[i], false);
        }

        ArrayPool<int>.Shared.Return(scored);
        ArrayPool<long>.Shared.Return(points);
    }

    /// <summary>Computes the points of each scored row, and returns the highest.</summary>
    private static long Score(
        AffinityProfile preferences, ReadOnlySpan<byte> feasible, ReadOnlySpan<int> scored, Span<long> points)
    {
        var space = ArrayPool<long>.Shared.Rent(scored.Length);
        var part = space.AsSpan(0, scored.Length);
        points.Clear();
        if (!preferences.NodePreferences.IsEmpty)
        {
            part.Clear();
            foreach (var preference in preferences.NodePreferences) Add(preference, scored, part);
            AddPoints(points, part, least: 0);
        }

        if (!preferences.PodPreferences.IsEmpty)
        {
            part.Clear();
            foreach (var preference in preferences.PodPreferences) Add(preference, scored, part);
            AddPoints(points, part, RangeOf(part).Least);
        }

        if (!preferences.SpreadPreferences.IsEmpty)
        {
            CountSpread(preferences.SpreadPreferences, feasible, scored, part);
            AddPoints(points, part, least: 0);
        }

        ArrayPool<long>.Shared.Return(space);
        return RangeOf(points).Most;
    }

    private static void Add(NodePreference preference, ReadOnlySpan<int> scored, Span<long> part)
    {
        var nodes = preference.Nodes.Rows();
        for (var i = 0; i < part.Length; i++)
        {
            if (RowBits.Has(nodes, scored[i])) part[i] += preference.Weight;
        }
    }

    private static void Add(PodPreference preference, ReadOnlySpan<int> scored, Span<long> part)
    {
        var counts = preference.Pods.CountIn(preference.Topology);
        var domains = preference.Topology.DomainOfRows();
        for (var i = 0; i < part.Length; i++)
        {
            var domain = domains[scored[i]];
            if (domain != Topology.None) part[i] += (long)preference.Weight * counts[domain];
        }
    }

    /// <summary>
    /// Scores nodes higher the fewer matching pods their domains have. A node outside any domain scores 0.
    /// </summary>
    private static void CountSpread(ImmutableArray<SpreadPreference> preferences,
        ReadOnlySpan<byte> feasible, ReadOnlySpan<int> scored, Span<long> part)
    {
        const long Outside = long.MaxValue / 4;
        part.Clear();
        foreach (var preference in preferences)
        {
            // Weight a pod more if there are many small domains, so that it counts more per node than per zone.
            var domainCount = preference.Topology.CountDomains(feasible);
            var weight = (long)Math.Round(Math.Log(domainCount + 2) * 1024);
            var counts = preference.Pods.CountIn(preference.Topology, preference.Counted.Rows());
            var domains = preference.Topology.DomainOfRows();
            for (var i = 0; i < part.Length; i++)
            {
                var domain = domains[scored[i]];
                if (domain == Topology.None) part[i] = Outside;
                else if (part[i] != Outside) part[i] += weight * counts[domain];
            }
        }

        var least = long.MaxValue;
        var most = 0L;
        foreach (var value in part)
        {
            if (value == Outside) continue;
            least = Math.Min(least, value);
            most = Math.Max(most, value);
        }

        for (var i = 0; i < part.Length; i++)
        {
            // With no matching pods, all domains score the same, and higher than nodes in no domain.
            if (part[i] == Outside) part[i] = 0;
            else part[i] = most == 0 ? 1 : most + least - part[i];
        }
    }

    private static void AddPoints(Span<long> points, ReadOnlySpan<long> part, long least)
    {
        var most = RangeOf(part).Most;
        if (most <= least) return;
        for (var i = 0; i < part.Length; i++) points[i] += PointsMax * (part[i] - least) / (most - least);
    }

    private static (long Least, long Most) RangeOf(ReadOnlySpan<long> part)
    {
        var least = long.MaxValue;
        var most = long.MinValue;
        foreach (var value in part)
        {
            least = Math.Min(least, value);
            most = Math.Max(most, value);
        }

        return (least, most);
    }
}
