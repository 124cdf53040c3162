using System.Diagnostics;

namespace ControlPlane.Harness;

/// <summary>
/// Polls for a state. After the deadline, which by default is a minute, every method throws a
/// <see cref="TimeoutException"/> that describes the last state.
/// </summary>
internal static class Eventually
{
    private const int PauseMsMax = 1000;

    private static readonly TimeSpan DefaultDeadline = TimeSpan.FromMinutes(1);

    /// <summary>Reads the state of another process until it is the wanted one, and returns it.</summary>
    public static async Task<T> BecomesAsync<T>(Func<Task<T>> poll, Func<T, bool> wanted, TimeSpan deadline)
    {
        T state = default!;
        await PollAsync(IsWantedAsync, () => $"the last state was:\n{state}", _ => 150, deadline);
        return state;

        async Task<bool> IsWantedAsync()
        {
            state = await poll();
            return wanted(state);
        }
    }

    /// <summary>Waits for a condition in this process.</summary>
    public static Task UntilAsync(Func<bool> holds, Func<string> describe, TimeSpan? deadline = null) =>
        UntilAsync(() => Task.FromResult(holds()), describe, deadline);

    /// <summary>Waits for a condition in this process.</summary>
    public static Task UntilAsync(Func<Task<bool>> holds, Func<string> describe, TimeSpan? deadline = null) =>
        PollAsync(holds, describe, pollCount => Math.Min(pollCount, 10), deadline ?? DefaultDeadline);

    /// <summary>Repeats a step, such as advancing a fake clock, until a condition holds.</summary>
    public static Task StepUntilAsync(Action step, Func<bool> holds, Func<string> describe)
    {
        return PollAsync(HoldsOrStep, describe, _ => 1, DefaultDeadline);

        Task<bool> HoldsOrStep()
        {
            var isReached = holds();
            if (!isReached) step();
            return Task.FromResult(isReached);
        }
    }

    /// <param name="pauseMsMin">The shortest pause after a given number of polls.</param>
    private static async Task PollAsync(
        Func<Task<bool>> holds, Func<string> describe, Func<int, int> pauseMsMin, TimeSpan deadline)
    {
        var clock = Stopwatch.StartNew();
        for (var pollCount = 1; ; pollCount++)
        {
            var polledAt = clock.Elapsed;
            if (await holds()) return;

            var elapsed = clock.Elapsed;
            if (elapsed >= deadline)
            {
                throw new TimeoutException($"not reached in {deadline.TotalSeconds} s; {describe()}");
            }

            // A poll may start a process. Pausing for twice its duration leaves the CPU to the other tests.
            var pauseMs = Math.Clamp(2 * (elapsed - polledAt).TotalMilliseconds, pauseMsMin(pollCount), PauseMsMax);
            // Poll for the last time exactly at the deadline, so that a pause does not extend it.
            var leftMs = Math.Max(1, (deadline - elapsed).TotalMilliseconds);
            await Task.Delay(TimeSpan.FromMilliseconds(Math.Min(pauseMs, leftMs)));
        }
    }
}
