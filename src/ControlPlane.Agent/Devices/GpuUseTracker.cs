using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Devices;

/// <summary>Averages one pod's readings, and decides what is reported when. Not thread-safe.</summary>
/// <param name="start">Like all times here, the monotonic clock's.</param>
/// <param name="wasIdle">Whether an earlier agent has reported the pod as idle.</param>
internal sealed class GpuUseTracker(TimeSpan start, bool wasIdle)
{
    public static readonly TimeSpan IdleTime = TimeSpan.FromMinutes(30);

    // A report is a write to the store. The first ones come sooner, for a user who watches a new task.
    private static readonly TimeSpan WindowMin = TimeSpan.FromSeconds(4), WindowMax = TimeSpan.FromMinutes(1);

    // Health takes a warning as over if it is not repeated.
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(5);

    private readonly Dictionary<string, TimeSpan> _busyAt = [];
    private readonly Dictionary<string, TimeSpan> _warnedAt = [];
    private readonly List<double> _busyMilli = [];
    private TimeSpan? _windowEnd;

    /// <summary>Adds a reading in which the driver had no problem.</summary>
    /// <returns>The condition to write and the warning to record, each if it is due.</returns>
    public (GpuVerdict? Report, GpuVerdict? Warning) Add(GpuHolding holding, GpuReading reading, TimeSpan now)
    {
        var use = holding.UseIn(reading);
        _busyMilli.Add(use.BusyMilli);
        var verdict = Judge(holding, reading, use with { BusyMilli = _busyMilli.Average() }, now);
        var isWarningDue = verdict.Reason != GpuUse.Measured
            && (!_warnedAt.TryGetValue(verdict.Reason, out var last) || now - last >= WarningInterval);
        if (isWarningDue) _warnedAt[verdict.Reason] = now;
        var warning = isWarningDue ? verdict : null;
        if (now < _windowEnd && !isWarningDue) return (null, null);
        _windowEnd = now + TimeSpan.FromTicks(Math.Clamp((now - start).Ticks / 4, WindowMin.Ticks, WindowMax.Ticks));
        _busyMilli.Clear();
        return (verdict, warning);
    }

    private GpuVerdict Judge(GpuHolding holding, GpuReading reading, GpuUse use, TimeSpan now)
    {
        var gpus = holding.In(reading).ToList();
        foreach (var gpu in gpus)
        {
            _busyAt.TryAdd(gpu.Uuid, wasIdle ? start - IdleTime : start);
            if (gpu.BusyPercent is null || holding.UtilizationOn(gpu) > 0) _busyAt[gpu.Uuid] = now;
        }

        if (gpus.Find(holding.ExceedsFractionOn) is { } shared)
        {
            return new(use, GpuUse.OverFraction, $"The pod {holding.DescribeExcessOn(shared)}, so that its neighbors "
                + $"can run out; raise {Pod.GpuPartResource}, or limit what the program allocates");
        }

        var idle = gpus.Where(gpu => now - _busyAt[gpu.Uuid] >= IdleTime).Select(gpu => gpu.Name).ToList();
        return idle.Count == 0 ? new(use, GpuUse.Measured, "")
            : new(use, GpuUse.Idle, $"The pod has not used {string.Join(", ", idle)} for over "
                + $"{IdleTime.TotalMinutes} minutes; stop it, or request fewer GPUs");
    }
}

/// <param name="Reason">That of the pod's condition, and of the event.</param>
/// <param name="Advice">The event's message.</param>
internal sealed record GpuVerdict(GpuUse Use, string Reason, string Advice);
