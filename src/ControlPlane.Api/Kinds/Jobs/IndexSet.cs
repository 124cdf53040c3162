using System.Globalization;
using System.Text;

namespace ControlPlane.Api.Kinds.Jobs;

/// <summary>
/// An immutable set of completion indexes, stored as sorted intervals. Formats like <c>status.completedIndexes</c> in
/// Kubernetes: <c>0,2,3,5-9</c> (a run of two is not written as a range).
/// </summary>
internal sealed class IndexSet
{
    public static readonly IndexSet Empty = new([], 0);

    private readonly (int First, int Last)[] _intervals;

    private IndexSet((int First, int Last)[] intervals, int count)
    {
        _intervals = intervals;
        Count = count;
    }

    /// <summary>The number of indexes in the set.</summary>
    public int Count { get; }

    /// <summary>The indexes, in ascending order.</summary>
    public IEnumerable<int> Items =>
        _intervals.SelectMany(interval => Enumerable.Range(interval.First, interval.Last - interval.First + 1));

    /// <summary>Returns the indexes from 0 to one less than <paramref name="count"/>.</summary>
    public static IndexSet Below(int count) => count > 0 ? new([(0, count - 1)], count) : Empty;

    /// <summary>
    /// Creates a set from indexes in any order. Ignores duplicates and indexes at or above <paramref name="limit"/>.
    /// </summary>
    public static IndexSet From(IEnumerable<int> indexes, int limit = int.MaxValue)
    {
        var sorted = indexes.Where(index => index >= 0 && index < limit).Distinct().Order().ToArray();
        var intervals = new List<(int First, int Last)>();
        foreach (var index in sorted)
        {
            if (intervals.Count > 0 && intervals[^1].Last == index - 1) intervals[^1] = (intervals[^1].First, index);
            else intervals.Add((index, index));
        }

        return new([.. intervals], sorted.Length);
    }

    /// <summary>Parses <c>1,3-5</c> from a status, skipping malformed parts.</summary>
    public static IndexSet Parse(string? text, int limit = int.MaxValue)
    {
        _ = TryParse(text ?? "", limit, out var indexes);
        return indexes;
    }

    /// <summary>Parses <c>1,3-5</c>, dropping indexes at or above <paramref name="limit"/>.</summary>
    /// <returns>False if the string is empty or a part is malformed. The set then holds the valid parts.</returns>
    public static bool TryParse(string text, int limit, out IndexSet indexes)
    {
        var isValid = true;
        var intervals = new List<(int First, int Last)>();
        foreach (var part in text.Split(','))
        {
            var dash = part.IndexOf('-');
            var first = dash < 0 ? part : part[..dash];
            var last = dash < 0 ? part : part[(dash + 1)..];
            if (!int.TryParse(first, NumberStyles.None, CultureInfo.InvariantCulture, out var from)
                || !int.TryParse(last, NumberStyles.None, CultureInfo.InvariantCulture, out var to) || from > to)
            {
                isValid = false;
            }
            else if (from < limit)
            {
                intervals.Add((from, Math.Min(to, limit - 1)));
            }
        }

        indexes = Merge(intervals);
        return isValid;
    }

    public IndexSet Union(IndexSet other)
    {
        if (other.Count == 0) return this;
        if (Count == 0) return other;
        return Merge([.. _intervals, .. other._intervals]);
    }

    /// <summary>Takes time in proportion to <see cref="Count"/>.</summary>
    public IndexSet Except(IndexSet other) => From(Items.Where(index => !other.Contains(index)));

    public bool Contains(int index)
    {
        int low = 0, high = _intervals.Length - 1;
        while (low <= high)
        {
            var middle = (low + high) >>> 1;
            if (index < _intervals[middle].First) high = middle - 1;
            else if (index > _intervals[middle].Last) low = middle + 1;
            else return true;
        }

        return false;
    }

    /// <summary>Returns the size of the intersection with <paramref name="other"/>.</summary>
    public int CountIn(IndexSet other)
    {
        int count = 0, mine = 0, theirs = 0;
        while (mine < _intervals.Length && theirs < other._intervals.Length)
        {
            var first = Math.Max(_intervals[mine].First, other._intervals[theirs].First);
            var last = Math.Min(_intervals[mine].Last, other._intervals[theirs].Last);
            if (first <= last) count += last - first + 1;
            if (_intervals[mine].Last < other._intervals[theirs].Last) mine++;
            else theirs++;
        }

        return count;
    }

    public override string ToString()
    {
        var text = new StringBuilder();
        foreach (var (first, last) in _intervals)
        {
            if (text.Length > 0) text.Append(',');
            text.Append(CultureInfo.InvariantCulture, $"{first}");
            if (last == first) continue;
            text.Append(last == first + 1 ? ',' : '-');
            text.Append(CultureInfo.InvariantCulture, $"{last}");
        }

        return text.ToString();
    }

    private static IndexSet Merge(List<(int First, int Last)> intervals)
    {
        intervals.Sort();
        var merged = new List<(int First, int Last)>();
        foreach (var (first, last) in intervals)
        {
            if (merged.Count > 0 && first <= (long)merged[^1].Last + 1)
            {
                merged[^1] = (merged[^1].First, Math.Max(merged[^1].Last, last));
            }
            else merged.Add((first, last));
        }

        return new([.. merged], merged.Sum(interval => interval.Last - interval.First + 1));
    }
}
