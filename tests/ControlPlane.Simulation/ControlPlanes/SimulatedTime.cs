namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>A virtual clock that advances only when the run moves it to the next timer. Not thread-safe.</summary>
internal sealed class SimulatedTime : TimeProvider
{
    private static readonly DateTimeOffset Start = new(2026, 1, 5, 8, 0, 30, TimeSpan.Zero);

    private readonly PriorityQueue<(SimulatedTimer SimulatedTimer, int Setting), (long Due,
        long Order)> _timers = new();
    private long _ticks;
    private long _order;

    /// <summary>The time since the run started, excluding clock jumps.</summary>
    public TimeSpan Elapsed => new(_ticks);

    /// <summary>The offset of the hosts' wall clock from the elapsed time.</summary>
    public TimeSpan Jump { get; set; }

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override TimeZoneInfo LocalTimeZone => TimeZoneInfo.Utc;

    public override long GetTimestamp() => _ticks;

    public override DateTimeOffset GetUtcNow() => Start + Elapsed + Jump;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var alarm = new SimulatedTimer(this, callback, state);
        alarm.Change(dueTime, period);
        return alarm;
    }

    /// <summary>Completes after the given time, or never if it is infinite.</summary>
    public async Task PauseAsync(TimeSpan span, CancellationToken cancellationToken)
    {
        var isOver = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var alarm = CreateTimer(_ => isOver.TrySetResult(), null, span, Timeout.InfiniteTimeSpan);
        await isOver.Task.WaitAsync(cancellationToken);
    }

    /// <summary>Advances to the next timer and fires it.</summary>
    /// <returns>
    /// False if no timer is due before <paramref name="end"/>, in which case time advances to that point.
    /// </returns>
    public bool Advance(TimeSpan end)
    {
        while (_timers.TryPeek(out var next, out var place) && place.Due <= end.Ticks)
        {
            _timers.Dequeue();
            if (!next.SimulatedTimer.IsSetAs(next.Setting)) continue;
            _ticks = Math.Max(_ticks, place.Due);
            next.SimulatedTimer.Fire();
            return true;
        }

        _ticks = Math.Max(_ticks, end.Ticks);
        return false;
    }

    private sealed class SimulatedTimer(SimulatedTime time, TimerCallback callback, object? state)
        : ITimer, IThreadPoolWorkItem
    {
        private TimeSpan _period;
        private int _setting;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            _setting++;
            _period = period;
            if (dueTime == Timeout.InfiniteTimeSpan) return true;
            // Real timers have millisecond resolution and never fire immediately.
            var wait = Math.Max(1, (long)Math.Ceiling(dueTime.TotalMilliseconds)) * TimeSpan.TicksPerMillisecond;
            time._timers.Enqueue((this, _setting), (time._ticks + wait, time._order++));
            return true;
        }

        public bool IsSetAs(int setting) => _setting == setting;

        public void Fire()
        {
            if (_period > TimeSpan.Zero) Change(_period, _period);
            ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
        }

        public void Execute() => callback(state);

        public void Dispose() => _setting++;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
