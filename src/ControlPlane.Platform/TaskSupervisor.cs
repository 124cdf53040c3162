using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Platform;

/// <summary>
/// Owns the background tasks of one component. A failure is logged and counted, and then the task is restarted or the
/// owner is told to stop. Disposal cancels the tasks and waits for them. Thread-safe.
/// </summary>
/// <remarks>
/// A task runs on the caller's thread until its first await, and may end by throwing
/// <see cref="OperationCanceledException"/> once its token is canceled. Names are metric labels, so use constants.
/// </remarks>
internal sealed class TaskSupervisor(ILogger logger, TimeProvider time) : IAsyncDisposable
{
    private static readonly TimeSpan RestartDelayMin = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan RestartDelayMax = TimeSpan.FromSeconds(8);

    // A task's failures are logged once per period, and a run that lasts this long resets its backoff.
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromMinutes(1);

    private static readonly ConcurrentDictionary<string, long> Failures = new();

    // Never disposed: it has no timer, and its token stays usable after the supervisor's disposal.
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Action<string>? _beforeStart = BeforeStart.Value;
    private readonly Lock _gate = new();
    private readonly List<Task> _tasks = [];
    private readonly Dictionary<(string Name, Type Error), long> _loggedAt = [];

    /// <summary>The failures in this process by task name, including tasks that have had none.</summary>
    public static IReadOnlyDictionary<string, long> FailureCounts => Failures;

    /// <summary>For fault injection: supervisors created in this async flow call it at each start of a task.</summary>
    public static AsyncLocal<Action<string>?> BeforeStart { get; } = new();

    /// <summary>Canceled when the tasks must stop.</summary>
    public CancellationToken Stopping => _stopping.Token;

    /// <summary>
    /// Faults with <see cref="CriticalTaskException"/> when a critical task fails, and never completes otherwise.
    /// </summary>
    public Task WhenFailed => _failed.Task;

    /// <summary>Runs a task until it returns. If it throws, it is started again after a backoff.</summary>
    public void Run(string name, Func<CancellationToken, Task> work) => Track(name, RestartAsync(name, work));

    /// <summary>
    /// Runs a task that cannot be started twice. If it throws or returns before disposal, <see cref="WhenFailed"/>
    /// faults, and the owner must stop the process.
    /// </summary>
    public void RunCritical(string name, Func<CancellationToken, Task> work) =>
        Track(name, EscalateAsync(name, work, mayReturn: false));

    /// <summary>Like <see cref="RunCritical"/>, for a startup step that returns when it is done.</summary>
    public void RunOnce(string name, Func<CancellationToken, Task> work) =>
        Track(name, EscalateAsync(name, work, mayReturn: true));

    /// <summary>
    /// Takes over a task that is already running and cannot be repeated, such as serving one connection. Its failure is
    /// reported, and disposal waits for it.
    /// </summary>
    public void Adopt(string name, Task task) => Track(name, ObserveAsync(name, task));

    /// <summary>Repeats a round, and waits <see cref="SharedRounds">about</see> the interval before each one.</summary>
    public void Every(string name, TimeSpan interval, Func<CancellationToken, Task> round) => Run(name, async token =>
    {
        while (true)
        {
            await time.WaitForRoundAsync(interval, token);
            await round(token);
        }
    });

    /// <inheritdoc cref="Every(string, TimeSpan, Func{CancellationToken, Task})"/>
    public void Every(string name, TimeSpan interval, Action round) => Every(name, interval, _ =>
    {
        round();
        return Task.CompletedTask;
    });

    /// <summary>Processes the items of one round. A failure is reported, and does not block the other items.</summary>
    /// <param name="describe">Names an item in the log.</param>
    public void ForEach<T>(string name, IEnumerable<T> items, Func<T, string> describe, Action<T> process)
    {
        foreach (var item in items)
        {
            try
            {
                process(item);
            }
            catch (Exception error) when (!IsShutdown(error))
            {
                Report(name, error, describe(item));
            }
        }
    }

    /// <inheritdoc cref="ForEach"/>
    public async Task ForEachAsync<T>(
        string name, IEnumerable<T> items, Func<T, string> describe, Func<T, Task> process)
    {
        foreach (var item in items)
        {
            try
            {
                await process(item);
            }
            catch (Exception error) when (!IsShutdown(error))
            {
                Report(name, error, describe(item));
            }
        }
    }

    /// <summary>Counts and logs an unexpected failure after which a task continues.</summary>
    public void Report(string name, Exception error, string? item = null)
    {
        Count(name);
        lock (_gate)
        {
            var key = (name, error.GetType());
            if (_loggedAt.TryGetValue(key, out var last) && time.GetElapsedTime(last) < QuietPeriod) return;
            _loggedAt[key] = time.GetTimestamp();
        }

        // An I/O error, typically a full disk, is no bug. Warnings are logged without a stack trace.
        logger.Log(error is IOException or UnauthorizedAccessException ? LogLevel.Warning : LogLevel.Error,
            error, "task {Task} failed{Item}", name, item is null ? "" : $" for {item}");
    }

    /// <summary>Cancels the tasks without waiting for them, so a task may call it.</summary>
    public Task CancelAsync() => _stopping.CancelAsync();

    /// <summary>Cancels the tasks and waits for them. Does not throw their failures, and may be repeated.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();

        // A task may have started another one in the meantime.
        while (FindRunning() is [_, ..] running) await Task.WhenAll(running);
    }

    private static void Count(string name) => Failures.AddOrUpdate(name, 1, (_, count) => count + 1);

    private bool IsShutdown(Exception error) => error is OperationCanceledException && Stopping.IsCancellationRequested;

    private List<Task> FindRunning()
    {
        lock (_gate) return _tasks.FindAll(task => !task.IsCompleted);
    }

    private void Track(string name, Task task)
    {
        Failures.TryAdd(name, 0);
        lock (_gate)
        {
            if (_tasks.Count == _tasks.Capacity) _tasks.RemoveAll(tracked => tracked.IsCompleted);
            _tasks.Add(task);
        }
    }

    private async Task RestartAsync(string name, Func<CancellationToken, Task> work)
    {
        for (var delay = RestartDelayMin; ; delay = delay < RestartDelayMax ? delay * 2 : delay)
        {
            var started = time.GetTimestamp();
            if (await AttemptAsync(name, work) is not { } error) return;
            if (time.GetElapsedTime(started) >= QuietPeriod) delay = RestartDelayMin;
            var pause = Task.Delay(delay, time, Stopping);
            Report(name, error);
            await pause.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task ObserveAsync(string name, Task task)
    {
        try
        {
            await task;
        }
        catch (Exception error)
        {
            if (!IsShutdown(error)) Report(name, error);
        }
    }

    private async Task EscalateAsync(string name, Func<CancellationToken, Task> work, bool mayReturn)
    {
        var error = await AttemptAsync(name, work);
        if (error is null && (mayReturn || Stopping.IsCancellationRequested)) return;
        Count(name);
        logger.LogCritical(error, "task {Task} failed; stopping", name);
        _failed.TrySetException(new CriticalTaskException(name, error));
    }

    private async Task<Exception?> AttemptAsync(string name, Func<CancellationToken, Task> work)
    {
        if (Stopping.IsCancellationRequested) return null;
        try
        {
            _beforeStart?.Invoke(name);
            await work(Stopping);
            return null;
        }
        catch (Exception error)
        {
            return IsShutdown(error) ? null : error;
        }
    }
}

/// <summary>A task that the process cannot work without has ended.</summary>
internal sealed class CriticalTaskException(string name, Exception? cause) : Exception(
    $"task {name} failed: {cause?.Message.TrimEnd('.') ?? "it exited early"}. Restart the process.", cause);
