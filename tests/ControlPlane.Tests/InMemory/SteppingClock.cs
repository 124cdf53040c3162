using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.InMemory;

/// <summary>A fake clock whose wall time can step while its timestamps and timers do not, as with NTP.</summary>
internal sealed class SteppingClock : TimeProvider
{
    private readonly FakeTimeProvider _monotonic = new();
    private long _offsetTicks;

    public override long TimestampFrequency => _monotonic.TimestampFrequency;

    public void Advance(TimeSpan span) => _monotonic.Advance(span);

    public void Step(TimeSpan span) => Interlocked.Add(ref _offsetTicks, span.Ticks);

    public override long GetTimestamp() => _monotonic.GetTimestamp();

    public override DateTimeOffset GetUtcNow() => _monotonic.GetUtcNow().AddTicks(Volatile.Read(ref _offsetTicks));

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        _monotonic.CreateTimer(callback, state, dueTime, period);
}
