using ControlPlane.Api.Rules;

namespace ControlPlane.Api.Kinds.Queues;

/// <summary>The run times that apply to a queue's pods: the nearest default, and the smallest maximum.</summary>
internal readonly record struct RunTimeLimits(long? DefaultSeconds, long? MaxSeconds)
{
    /// <summary>The longest grace period under a maximum. A pod that ignores SIGTERM runs that much longer.</summary>
    public const int GraceSecondsMax = 600;

    /// <param name="specOf">Returns null for a queue that does not exist.</param>
    public static RunTimeLimits Of(string queue, Func<string, QueueSpec?> specOf)
    {
        long? byDefault = null;
        long? max = null;
        var seen = new HashSet<string>();
        var name = queue;
        while (!string.IsNullOrEmpty(name) && seen.Add(name) && specOf(name) is { } spec)
        {
            byDefault ??= SecondsOf(spec.RunTime?.Default);
            if (SecondsOf(spec.RunTime?.Max) is { } own) max = Math.Min(own, max ?? own);
            name = spec.Parent;
        }

        return new(byDefault, max);
    }

    /// <summary>Returns null unless the string is a duration from a second to a year.</summary>
    public static long? SecondsOf(string? duration)
    {
        if (duration is null || !Durations.TryParse(duration, out var time)) return null;
        return time is { TotalSeconds: >= 1, TotalDays: <= 365 } ? (long)time.TotalSeconds : null;
    }

    /// <summary>Returns the deadline of a pod that asks for one, or for none.</summary>
    public long? DeadlineFor(long? requestedSeconds)
    {
        var seconds = requestedSeconds ?? DefaultSeconds ?? MaxSeconds;
        return seconds > MaxSeconds ? MaxSeconds : seconds;
    }
}
