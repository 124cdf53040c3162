using System.Globalization;

namespace ControlPlane.Api.Kinds.QueueUsages;

/// <summary>What a queue and its descendants have requested in a period.</summary>
internal sealed record UsageHours(string Queue, double Cpu, double MemoryGiB, double Gpu)
{
    /// <summary>The mean utilization of the measured GPUs. Null if there were none.</summary>
    public double? GpuBusyPercent { get; init; }

    /// <summary>The mean part of their memory that was in use. Null if there were none.</summary>
    public double? GpuMemoryPercent { get; init; }
}

/// <summary>Whole days in UTC, including both ends.</summary>
internal sealed record UsagePeriod(DateOnly First, DateOnly Last)
{
    public const string Syntax =
        "today, yesterday, a day (2026-03-14), a month (2026-03) or a range (2026-01..2026-03)";

    private const string DayFormat = "yyyy-MM-dd";
    private const double SecondsPerHour = 3600;

    /// <param name="text">See <see cref="Syntax"/>. Empty for the current month.</param>
    /// <returns>Null if the text is invalid, or the range ends before it starts.</returns>
    public static UsagePeriod? Parse(string text, DateTimeOffset now)
    {
        var today = DateOnly.FromDateTime(now.UtcDateTime);
        if (text.Length == 0) return MonthOf(today);
        var ends = text.Split("..", 2);
        if (ParseEnd(ends[0], today) is not { } from || ParseEnd(ends[^1], today) is not { } to) return null;
        return from.First <= to.Last ? new(from.First, to.Last) : null;
    }

    public static DateOnly? DayOf(string text) =>
        DateOnly.TryParseExact(text, DayFormat, CultureInfo.InvariantCulture, default, out var day) ? day : null;

    public static string Format(DateOnly day) => day.ToString(DayFormat, CultureInfo.InvariantCulture);

    public UsageHours HoursOf(QueueUsage usage)
    {
        var days = usage.Days.Where(Includes).ToList();
        var measured = days.Sum(day => (double?)day.GpuUse?.HeldMilliSeconds);
        double? PercentOf(Func<QueueGpuUsage, double> read) =>
            measured > 0 ? 100 * days.Sum(day => day.GpuUse is { } use ? read(use) : 0) / measured : null;
        return new(usage.Metadata.Name,
            Cpu: days.Sum(day => day.CpuMilliSeconds / 1000.0) / SecondsPerHour,
            MemoryGiB: days.Sum(day => day.MemoryMiBSeconds / 1024.0) / SecondsPerHour,
            Gpu: days.Sum(day => day.GpuMilliSeconds / 1000.0) / SecondsPerHour)
        {
            GpuBusyPercent = PercentOf(use => use.BusyMilliSeconds),
            GpuMemoryPercent = PercentOf(use => use.MemoryMilliSeconds),
        };
    }

    /// <summary>Returns the hours of each recorded user, by name.</summary>
    public IEnumerable<(string User, UsageHours Hours)> HoursByUserOf(QueueUsage usage) => usage.Days.Where(Includes)
        .SelectMany(day => day.Users ?? []).GroupBy(user => user.Name).OrderBy(days => days.Key, StringComparer.Ordinal)
        .Select(days => (days.Key, new UsageHours(usage.Metadata.Name,
            Cpu: days.Sum(day => day.CpuMilliSeconds / 1000.0) / SecondsPerHour,
            MemoryGiB: days.Sum(day => day.MemoryMiBSeconds / 1024.0) / SecondsPerHour,
            Gpu: days.Sum(day => day.GpuMilliSeconds / 1000.0) / SecondsPerHour)));

    /// <summary>Returns the queue's hours that belong to no recorded user, or null if there are none.</summary>
    public UsageHours? UnattributedHoursOf(QueueUsage usage)
    {
        // Each user's amount is rounded by itself.
        const double HoursMin = 0.005;
        var total = HoursOf(usage);
        var users = HoursByUserOf(usage).Select(one => one.Hours).ToList();
        var rest = new UsageHours(total.Queue,
            Cpu: Math.Max(0, total.Cpu - users.Sum(hours => hours.Cpu)),
            MemoryGiB: Math.Max(0, total.MemoryGiB - users.Sum(hours => hours.MemoryGiB)),
            Gpu: Math.Max(0, total.Gpu - users.Sum(hours => hours.Gpu)));
        return rest.Cpu + rest.MemoryGiB + rest.Gpu < HoursMin ? null : rest;
    }

    public override string ToString() => First == Last ? Format(First) : $"{Format(First)}..{Format(Last)}";

    private bool Includes(QueueUsageDay day) => DayOf(day.Date) is { } date && date >= First && date <= Last;

    private static UsagePeriod? ParseEnd(string text, DateOnly today)
    {
        var day = text switch
        {
            "today" => today,
            "yesterday" => today.AddDays(-1),
            _ => DayOf(text),
        };
        if (day is { } only) return new(only, only);
        return DayOf($"{text}-01") is { } first ? MonthOf(first) : null;
    }

    private static UsagePeriod MonthOf(DateOnly day)
    {
        var first = new DateOnly(day.Year, day.Month, 1);
        var last = new DateOnly(day.Year, day.Month, DateTime.DaysInMonth(day.Year, day.Month));
        return new(first, last);
    }
}
