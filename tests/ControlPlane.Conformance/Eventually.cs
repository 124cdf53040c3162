using System.Diagnostics;

namespace ControlPlane.Conformance;

/// <summary>Waits for a state with a deadline, and says what the state was when it did not come.</summary>
internal static class Eventually
{
    private const int PauseMsMin = 150, PauseMsMax = 1000;

    public static async Task<T> BecomesAsync<T>(Func<Task<T>> ask, Func<T, bool> wanted, TimeSpan deadline)
    {
        var clock = Stopwatch.StartNew();
        while (true)
        {
            var askedAt = clock.Elapsed;
            var state = await ask();
            if (wanted(state)) return state;
            Assert.True(
                clock.Elapsed < deadline, $"not reached in {deadline.TotalSeconds} s; the last state was:\n{state}");

            // Most questions start a process. Without a long pause they take a processor from all other tests.
            var pauseMs = Math.Clamp(2 * (clock.Elapsed - askedAt).TotalMilliseconds, PauseMsMin, PauseMsMax);
            // The last question comes at the deadline, so that a pause gives a late state no more time.
            var leftMs = Math.Max(1, (deadline - clock.Elapsed).TotalMilliseconds);
            using var pause = new PeriodicTimer(TimeSpan.FromMilliseconds(Math.Min(pauseMs, leftMs)));
            await pause.WaitForNextTickAsync();
        }
    }
}
