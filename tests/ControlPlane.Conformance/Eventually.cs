using System.Diagnostics;

namespace ControlPlane.Conformance;

/// <summary>Polls for a state until a deadline, and reports the last state on timeout.</summary>
internal static class Eventually
{
    private const int PauseMsMin = 150, PauseMsMax = 1000;

    public static async Task<T> BecomesAsync<T>(Func<Task<T>> poll, Func<T, bool> wanted, TimeSpan deadline)
    {
        var clock = Stopwatch.StartNew();
        while (true)
        {
            var polledAt = clock.Elapsed;
            var state = await poll();
            if (wanted(state)) return state;
            Assert.True(
                clock.Elapsed < deadline, $"not reached in {deadline.TotalSeconds} s; the last state was:\n{state}");

            // Most polls start a process. Without a long pause they would starve the other tests of CPU.
            var pauseMs = Math.Clamp(2 * (clock.Elapsed - polledAt).TotalMilliseconds, PauseMsMin, PauseMsMax);
            // Poll for the last time exactly at the deadline, so that a pause does not extend it.
            var leftMs = Math.Max(1, (deadline - clock.Elapsed).TotalMilliseconds);
            await Task.Delay(TimeSpan.FromMilliseconds(Math.Min(pauseMs, leftMs)));
        }
    }
}
