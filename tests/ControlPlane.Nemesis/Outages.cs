namespace ControlPlane.Nemesis;

/// <summary>Computes write outages from the times of acknowledgments.</summary>
internal sealed class Outages(IEnumerable<long> acknowledgedMicroseconds, IReadOnlyList<FaultSpan> faults)
{
    private readonly long[] _times = [.. acknowledgedMicroseconds.Order()];

    public int AcknowledgedCount => _times.Length;

    /// <summary>Returns the longest gap between acknowledgments that starts or ends within the interval.</summary>
    public TimeSpan Longest(long fromMicroseconds, long toMicroseconds)
    {
        long longest = 0;
        var first = Math.Max(1, Array.BinarySearch(_times, fromMicroseconds) is var at && at >= 0 ? at : ~at);
        for (var next = first; next < _times.Length && _times[next - 1] <= toMicroseconds; next++)
        {
            longest = Math.Max(longest, _times[next] - _times[next - 1]);
        }

        return TimeSpan.FromMicroseconds(longest);
    }

    // Killed processes need time to restart after a fault. Attribute that time to the same fault, not to the next.
    private const long AftermathMicroseconds = 5_000_000;

    /// <summary>
    /// Returns the longest gap of each isolated fault that left a quorum, in ascending order. Excludes overlapping
    /// faults, which together may lose quorum, and those in the aftermath of a quorum loss.
    /// </summary>
    public IReadOnlyList<TimeSpan> WithMajority() =>
        LongestOf(faults.Where(fault => fault.KeepsMajority && !faults.Any(other => other != fault
        && other.FromMicroseconds <= fault.ToMicroseconds
            && other.ToMicroseconds + (other.KeepsMajority ? 0 : AftermathMicroseconds) >= fault.FromMicroseconds)));

    /// <summary>Returns the longest gap of each fault that lost quorum, in ascending order.</summary>
    public IReadOnlyList<TimeSpan> WithoutMajority() => LongestOf(faults.Where(fault => !fault.KeepsMajority));

    private IReadOnlyList<TimeSpan> LongestOf(IEnumerable<FaultSpan> spans) =>
        [.. spans.Select(fault => Longest(fault.FromMicroseconds, fault.ToMicroseconds)).Order()];

    /// <summary>
    /// Describes the longest gaps and their start on the journal's clock, longest first: "11.0 s at 321.5 s".
    /// </summary>
    public string DescribeLongest(int count) => string.Join(", ", Enumerable.Range(1, Math.Max(0, _times.Length - 1))
        .Select(next => (From: _times[next - 1], Gap: _times[next] - _times[next - 1]))
        .OrderByDescending(outage => outage.Gap).Take(count)
        .Select(outage => $"{TimeSpan.FromMicroseconds(outage.Gap).TotalSeconds:0.00} "
            + $"s at {TimeSpan.FromMicroseconds(outage.From).TotalSeconds:0.0} s"));

    /// <summary>Summarizes one gap per fault: "p50 0.31 s, p99 1.20 s, longest 1.44 s (18 faults)".</summary>
    public static string Describe(IReadOnlyList<TimeSpan> gaps) => gaps.Count == 0
        ? "no such fault"
        : $"p50 {At(gaps, 0.5):0.00} s, p99 {At(gaps, 0.99):0.00} s, longest {gaps[^1].TotalSeconds:0.00} s "
            + $"({gaps.Count} faults)";

    private static double At(IReadOnlyList<TimeSpan> gaps, double part) =>
        gaps[Math.Min(gaps.Count - 1, (int)(gaps.Count * part))].TotalSeconds;
}

/// <param name="FromMicroseconds">The start of the fault, on the journal's clock.</param>
/// <param name="ToMicroseconds">The time at which it was healed.</param>
/// <param name="KeepsMajority">True if a quorum remained available.</param>
internal sealed record FaultSpan(long FromMicroseconds, long ToMicroseconds, bool KeepsMajority);
