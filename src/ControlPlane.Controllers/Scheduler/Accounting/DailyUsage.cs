using System.Collections.Immutable;
using ControlPlane.Api.Kinds.QueueUsages;

namespace ControlPlane.Controllers.Scheduler.Accounting;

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
    private readonly Dictionary<string, DailyUsage> _users = [];
    private readonly Dictionary<DateOnly, MeasuredGpus> _gpus = [];
    private DailyUsage? _own;

    /// <summary>The end of the last period.</summary>
    public DateTimeOffset End { get; private set; }

    public RecentUsage Recent { get; } = new();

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

    /// <summary>Attributes a part of what was added for the same period to the queue's own pods.</summary>
    public void AddOwn(Amounts held, DateTimeOffset from, DateTimeOffset to)
    {
        _own ??= new DailyUsage();
        _own.Add(held, from, to);
        Recent.Add(held, from, to);
    }

    /// <summary>Adds what was measured in a short period, which counts for the day of its start.</summary>
    public void AddGpus(MeasuredGpus measured, DateTimeOffset from, DateTimeOffset to)
    {
        var day = DateOnly.FromDateTime(from.UtcDateTime);
        _gpus[day] = _gpus.GetValueOrDefault(day).Plus(measured, (to - from).TotalSeconds);
    }

    /// <summary>Drops the measurements, and keeps the hours. They only give means, which stay right.</summary>
    public void ForgetGpus() => _gpus.Clear();

    /// <summary>Attributes a part of what was added for the same period to users.</summary>
    public void AddUsers(IReadOnlyDictionary<string, Amounts> held, DateTimeOffset from, DateTimeOffset to)
    {
        foreach (var (user, amounts) in held)
        {
            var name = user[..Math.Min(user.Length, QueueUsage.UserNameLengthMax)];
            if (!_users.TryGetValue(name, out var usage)) _users.Add(name, usage = new());
            usage.Add(amounts, from, to);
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
            var known = byDate.GetValueOrDefault(date) ?? new QueueUsageDay { Date = date, Own = new QueueOwnUsage() };
            byDate[date] = known with
            {
                CpuMilliSeconds = (long)Math.Round(known.CpuMilliSeconds + amounts.CpuMilli),
                MemoryMiBSeconds = (long)Math.Round(known.MemoryMiBSeconds + amounts.MemoryMiB),
                GpuMilliSeconds = (long)Math.Round(known.GpuMilliSeconds + amounts.GpuMilli),
                Users = _users.Count == 0 ? known.Users : UsersOn(day, known.Users ?? []),
                Own = known.Own is null ? null : OwnOn(day, known.Own),
                GpuUse = _gpus.TryGetValue(day, out var measured) ? Sum(known.GpuUse ?? new(), measured) : known.GpuUse,
            };
        }

        var older = byDate.Values.SkipLast(QueueUsage.UserDaysMax).Select(day => day with { Users = null });
        return [.. older.Concat(byDate.Values.TakeLast(QueueUsage.UserDaysMax)).TakeLast(QueueUsage.DaysMax)];
    }

    private static QueueGpuUsage Sum(QueueGpuUsage stored, MeasuredGpus measured) => new()
    {
        HeldMilliSeconds = (long)Math.Round(stored.HeldMilliSeconds + measured.HeldMilli),
        BusyMilliSeconds = (long)Math.Round(stored.BusyMilliSeconds + measured.BusyMilli),
        MemoryMilliSeconds = (long)Math.Round(stored.MemoryMilliSeconds + measured.MemoryMilli),
    };

    private QueueOwnUsage OwnOn(DateOnly day, QueueOwnUsage stored)
    {
        var amounts = _own?._days.GetValueOrDefault(day) ?? default;
        return new QueueOwnUsage
        {
            CpuMilliSeconds = (long)Math.Round(stored.CpuMilliSeconds + amounts.CpuMilli),
            MemoryMiBSeconds = (long)Math.Round(stored.MemoryMiBSeconds + amounts.MemoryMiB),
            GpuMilliSeconds = (long)Math.Round(stored.GpuMilliSeconds + amounts.GpuMilli),
        };
    }

    private List<QueueUserUsage> UsersOn(DateOnly day, IReadOnlyList<QueueUserUsage> stored)
    {
        var byName = stored.DistinctBy(user => user.Name).ToDictionary(user => user.Name);
        foreach (var (name, usage) in _users)
        {
            if (!usage._days.TryGetValue(day, out var amounts)) continue;
            var known = byName.GetValueOrDefault(name) ?? new QueueUserUsage { Name = name };
            byName[name] = known with
            {
                CpuMilliSeconds = (long)Math.Round(known.CpuMilliSeconds + amounts.CpuMilli),
                MemoryMiBSeconds = (long)Math.Round(known.MemoryMiBSeconds + amounts.MemoryMiB),
                GpuMilliSeconds = (long)Math.Round(known.GpuMilliSeconds + amounts.GpuMilli),
            };
        }

        var largestFirst = byName.Values.OrderByDescending(user => (user.GpuMilliSeconds, user.CpuMilliSeconds));
        return [.. largestFirst.Take(QueueUsage.UsersMax)];
    }
}
