using ControlPlane.Scheduling;

namespace ControlPlane.Controllers.Scheduler;

/// <summary>Limits victim searches to a tenth of the wall time, unless one is very slow.</summary>
internal sealed class SearchThrottle(TimeProvider time)
{
    private const int PauseFactor = 9;

    // A slow search must not make the next pod wait for seconds.
    private static readonly TimeSpan PauseMax = TimeSpan.FromMilliseconds(500);

    private TimeSpan _pausedUntil = TimeSpan.MinValue;

    /// <summary>If the last pass has postponed its search, how long the pause still lasted. Otherwise null.</summary>
    public TimeSpan? PostponedFor { get; private set; }

    /// <summary>Runs a pass, which may search unless a pause lasts.</summary>
    public Decisions Run(SchedulingPass pass)
    {
        var start = time.GetUptime();
        var decisions = pass.Decide(maySearch: start >= _pausedUntil);
        PostponedFor = decisions.Search == SearchOutcome.Postponed ? _pausedUntil - start : null;
        if (decisions.Search != SearchOutcome.Done) return decisions;
        var end = time.GetUptime();
        var pause = (end - start) * PauseFactor;
        _pausedUntil = end + (pause < PauseMax ? pause : PauseMax);
        return decisions;
    }
}
