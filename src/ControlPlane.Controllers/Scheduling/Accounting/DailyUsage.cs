using System.Collections.Immutable;
using ControlPlane.Api.Kinds.QueueUsages;

namespace ControlPlane.Controllers.Scheduling.Accounting;

/// <summary>The resources that are accounted for, or their product with seconds.</summary>
internal readonly record struct Amounts(double CpuMilli, double MemoryMiB, double GpuMilli)
{
    public Amounts Plus(Amounts other, double factor) => new(CpuMilli + (other.CpuMilli * factor),
        MemoryMiB + (other.MemoryMiB * factor), GpuMilli + (other.GpuMilli * factor));
}

/// <summary>One queue's usage that is not stored yet, by day in UTC.</summary>
internal sealed class DailyUsage
{
    private readonly Dictionary<DateOnly, Amounts> _days = [];

    /// <summary>The end of the last period.</summary>
    public DateTimeOffset End { get; private set; }

    public void Add(Amounts held, DateTimeOffset from, DateTimeOffset to)
    {
        End = to;
        for (var start = from.UtcDateTime; start < to.UtcDateTime; start = start.Date.AddDays(1))
        {
            var seconds = Math.Min((to.UtcDateTime - start).TotalSeconds, (start.Date.AddDays(1) - start).TotalSeconds);
            var day = DateOnly.FromDateTime(start);
            _days[day] = _days.GetValueOrDefault(day).Plus(held, seconds);
        }
    }

    /// <summary>Returns the sum of this and the stored days, without the oldest ones beyond the limit.</summary>
    public ImmutableArray<QueueUsageDay> AddedTo(ImmutableArray<QueueUsageDay> stored)
    {
        var byDate = new SortedDictionary<string, QueueUsageDay>(StringComparer.Ordinal);
        foreach (var day in stored) byDate[day.Date] = day;
        foreach (var (day, amounts) in _days)
        {
            var date = UsagePeriod.Format(day);
            var known = byDate.GetValueOrDefault(date) ?? new QueueUsageDay { Date = date };
            byDate[date] = known with
            {
                CpuMilliSeconds = (long)Math.Round(known.CpuMilliSeconds + amounts.CpuMilli),
                MemoryMiBSeconds = (long)Math.Round(known.MemoryMiBSeconds + amounts.MemoryMiB),
                GpuMilliSeconds = (long)Math.Round(known.GpuMilliSeconds + amounts.GpuMilli),
            };
        }

        return [.. byDate.Values.TakeLast(QueueUsage.DaysMax)];
    }
}
