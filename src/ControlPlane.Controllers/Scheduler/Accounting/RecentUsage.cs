using ControlPlane.Api.Kinds.QueueUsages;

namespace ControlPlane.Controllers.Scheduler.Accounting;

/// <summary>The usage of one queue's own pods that is not stored yet, by quarter hour.</summary>
internal sealed class RecentUsage
{
    private const long IntervalMilliseconds = QueueUsage.IntervalSeconds * 1000L;

    // By the number of intervals since the Unix epoch.
    private readonly Dictionary<long, (Amounts Held, long PreemptedCount)> _intervals = [];

    public void Add(Amounts held, DateTimeOffset from, DateTimeOffset to)
    {
        if (held == default) return;
        for (var number = Math.Max(NumberOf(from), OldestAt(to)); number <= NumberOf(to); number++)
        {
            var start = Math.Max(from.ToUnixTimeMilliseconds(), number * IntervalMilliseconds);
            var end = Math.Min(to.ToUnixTimeMilliseconds(), (number + 1) * IntervalMilliseconds);
            if (end <= start) continue;
            var known = _intervals.GetValueOrDefault(number);
            _intervals[number] = known with { Held = known.Held.Plus(held, (end - start) / 1000.0) };
        }
    }

    public void AddPreemptions(long count, DateTimeOffset time)
    {
        if (count <= 0) return;
        var known = _intervals.GetValueOrDefault(NumberOf(time));
        _intervals[NumberOf(time)] = known with { PreemptedCount = known.PreemptedCount + count };
    }

    /// <summary>Returns the sum of this and the stored intervals for the last two days, or null for none.</summary>
    public List<QueueUsageInterval>? AddedTo(IReadOnlyList<QueueUsageInterval>? stored, DateTimeOffset now)
    {
        var byNumber = new SortedDictionary<long, QueueUsageInterval>();
        foreach (var interval in stored ?? []) byNumber[NumberOf(interval.Start ?? default)] = interval;
        foreach (var (number, (held, preemptedCount)) in _intervals)
        {
            var known = byNumber.GetValueOrDefault(number) ?? new QueueUsageInterval();
            byNumber[number] = new()
            {
                Start = DateTimeOffset.FromUnixTimeMilliseconds(number * IntervalMilliseconds),
                CpuMilliSeconds = (long)Math.Round(known.CpuMilliSeconds + held.CpuMilli),
                MemoryMiBSeconds = (long)Math.Round(known.MemoryMiBSeconds + held.MemoryMiB),
                GpuMilliSeconds = (long)Math.Round(known.GpuMilliSeconds + held.GpuMilli),
                PreemptedPods = long.CreateSaturating((Int128)known.PreemptedPods + preemptedCount),
            };
        }

        var recent = byNumber.Where(one => one.Key >= OldestAt(now) && one.Key <= NumberOf(now)).ToList();
        return recent.Count == 0 ? null : recent.ConvertAll(one => one.Value);
    }

    private static long NumberOf(DateTimeOffset time) => time.ToUnixTimeMilliseconds() / IntervalMilliseconds;

    private static long OldestAt(DateTimeOffset now) => NumberOf(now) - QueueUsage.IntervalsMax + 1;
}
