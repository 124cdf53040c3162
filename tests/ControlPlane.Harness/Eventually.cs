using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace ControlPlane.Harness;

/// <summary>
/// Polls for a state. After <see cref="TestTimeout"/>, every method throws a <see cref="TimeoutException"/> that
/// describes the last state.
/// </summary>
internal static class Eventually
{
    private const int PauseMsMax = 1000;

    /// <summary>Asserts a time that the product promises. Only for classes that run alone.</summary>
    public static PromisedTime Within(TimeSpan limit) => new(limit);

    /// <summary>Reads the state of another process until it is the wanted one, and returns it.</summary>
    public static Task<T> BecomesAsync<T>(Func<Task<T>> poll, Func<T, bool> wanted,
        [CallerFilePath] string callerPath = "", [CallerLineNumber] int callerLine = 0) =>
        PollStateAsync(poll, wanted, TestTimeout.Value, new TimedWait(callerPath, callerLine));

    /// <summary>Waits for a condition in this process.</summary>
    public static Task UntilAsync(Func<bool> holds, Func<string> describe,
        [CallerFilePath] string callerPath = "", [CallerLineNumber] int callerLine = 0) =>
        UntilAsync(() => Task.FromResult(holds()), describe, callerPath, callerLine);

    /// <summary>Waits for a condition in this process.</summary>
    public static async Task UntilAsync(Func<Task<bool>> holds, Func<string> describe,
        [CallerFilePath] string callerPath = "", [CallerLineNumber] int callerLine = 0)
    {
        using var wait = new TimedWait(callerPath, callerLine);
        await PollAsync(holds, describe, pollCount => Math.Min(pollCount, 10), TestTimeout.Value);
    }

    /// <summary>Repeats a step, such as advancing a fake clock, until a condition holds.</summary>
    public static async Task StepUntilAsync(Action step, Func<bool> holds, Func<string> describe,
        [CallerFilePath] string callerPath = "", [CallerLineNumber] int callerLine = 0)
    {
        using var wait = new TimedWait(callerPath, callerLine);
        await PollAsync(HoldsOrStep, describe, _ => 1, TestTimeout.Value);

        Task<bool> HoldsOrStep()
        {
            var isReached = holds();
            if (!isReached) step();
            return Task.FromResult(isReached);
        }
    }

    private static async Task<T> PollStateAsync<T>(
        Func<Task<T>> poll, Func<T, bool> wanted, TimeSpan deadline, TimedWait? wait)
    {
        T state = default!;
        using (wait) await PollAsync(IsWantedAsync, () => $"the last state was:\n{state}", _ => 150, deadline);
        return state;

        async Task<bool> IsWantedAsync()
        {
            state = await poll();
            return wanted(state);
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

    internal readonly struct PromisedTime(TimeSpan limit)
    {
        /// <summary>Reads a state until it is the wanted one. The last read starts at the limit.</summary>
        public Task<T> BecomesAsync<T>(Func<Task<T>> poll, Func<T, bool> wanted) =>
            PollStateAsync(poll, wanted, limit, wait: null);
    }
}
