using System.Globalization;
using System.Runtime.CompilerServices;

namespace ControlPlane.Harness;

/// <summary>
/// The one timeout of every wait that expects success. It only ends a test that hangs, so a busy host never reaches it.
/// To assert a promised time, use <see cref="Eventually.Within"/>.
/// </summary>
internal static class TestTimeout
{
    /// <summary>
    /// For xUnit's <c>Timeout</c>. It ends a test that hangs outside a wait, before <c>.ci/run-classes</c>
    /// kills the class.
    /// </summary>
    public const int WholeTestMs = 25 * 60 * 1000;

    /// <summary>The same for the longest tests of <c>.ci/long</c>.</summary>
    public const int LongestTestMs = 60 * 60 * 1000;

    private static readonly TimeSpan? Configured =
        Environment.GetEnvironmentVariable("CONTROLPLANE_TEST_TIMEOUT_SECONDS") is { Length: > 0 } seconds
            ? TimeSpan.FromSeconds(int.Parse(seconds, CultureInfo.InvariantCulture))
            : null;

    private static readonly Lock RaiseLock = new();
    private static TimeSpan _default = TimeSpan.FromMinutes(5);

    /// <summary>Five minutes, unless raised, or set by <c>CONTROLPLANE_TEST_TIMEOUT_SECONDS</c>.</summary>
    public static TimeSpan Value => Configured ?? _default;

    /// <summary>The flag for a command that would give up sooner by default, such as <c>kubectl wait</c>.</summary>
    /// <remarks>It expires a little earlier, so that the command reports its own error before it is killed.</remarks>
    public static string Flag => $"--timeout={(int)Math.Ceiling(0.95 * Value.TotalSeconds)}s";

    /// <summary>Raises the timeout for the rest of this process. For long suites and benchmarks.</summary>
    public static void RaiseTo(TimeSpan timeout)
    {
        lock (RaiseLock)
        {
            if (timeout > _default) _default = timeout;
        }
    }

    /// <summary>Returns a source that is canceled after the timeout. The wait lasts until it is disposed.</summary>
    public static CancellationTokenSource CreateSource(
        [CallerFilePath] string callerPath = "", [CallerLineNumber] int callerLine = 0) =>
        new TimedSource(new TimedWait(callerPath, callerLine));

    /// <summary>Awaits a task that is expected to complete.</summary>
    /// <exception cref="TimeoutException">It did not.</exception>
    public static async Task OrTimeoutAsync(
        this Task task, [CallerFilePath] string callerPath = "", [CallerLineNumber] int callerLine = 0)
    {
        using var wait = new TimedWait(callerPath, callerLine);
        var timeout = Value;
        try
        {
            await task.WaitAsync(timeout);
        }
        catch (TimeoutException) when (!task.IsFaulted)
        {
            throw new TimeoutException($"the task at {wait.Location} did not complete in {timeout.TotalSeconds} s");
        }
    }

    /// <inheritdoc cref="OrTimeoutAsync(Task, string, int)"/>
    public static async Task<T> OrTimeoutAsync<T>(
        this Task<T> task, [CallerFilePath] string callerPath = "", [CallerLineNumber] int callerLine = 0)
    {
        await OrTimeoutAsync((Task)task, callerPath, callerLine);
        return await task;
    }

    private sealed class TimedSource(TimedWait wait) : CancellationTokenSource(Value)
    {
        protected override void Dispose(bool disposing)
        {
            wait.Dispose();
            base.Dispose(disposing);
        }
    }
}
