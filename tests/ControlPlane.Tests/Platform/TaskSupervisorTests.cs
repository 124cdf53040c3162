using System.Collections.Concurrent;
using ControlPlane.Harness;
using ControlPlane.Tests.Agent;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Platform;

public sealed class TaskSupervisorTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly ConcurrentQueue<string> _log = new();

    [Fact]
    public async Task A_failing_task_backs_off_and_is_counted_each_time_but_logged_once()
    {
        await using var tasks = Create();
        var origin = _time.GetUtcNow();
        var starts = new List<double>();
        tasks.Run("test-backoff", _ =>
        {
            starts.Add((_time.GetUtcNow() - origin).TotalSeconds);
            // A timeout is a failure, although it has the type of a cancellation.
            throw new TaskCanceledException("timed out");
        });
        foreach (var (index, seconds) in new[] { 0.25, 0.5, 1, 2, 4, 8, 8 }.Index())
        {
            _time.Advance(TimeSpan.FromSeconds(seconds / 2));
            _time.Advance(TimeSpan.FromSeconds(seconds / 2));
            await TestAgent.UntilAsync(() => TaskSupervisor.FailureCounts["test-backoff"] == index + 2, Dump);
        }

        Assert.Equal([0, 0.25, 0.75, 1.75, 3.75, 7.75, 15.75, 23.75], starts);
        Assert.Equal(["task test-backoff failed: timed out"], _log);
        Assert.False(tasks.WhenFailed.IsCompleted);
    }

    [Fact]
    public async Task Disposal_waits_for_an_adopted_task_whose_failure_is_logged()
    {
        var tasks = Create();
        var connection = new TaskCompletionSource();
        tasks.Adopt("test-adopted", connection.Task);
        var disposal = tasks.DisposeAsync();
        Assert.False(disposal.IsCompleted);

        connection.SetException(new InvalidOperationException("a bug"));
        await disposal;
        Assert.Equal(["task test-adopted failed: a bug"], _log);
    }

    [Fact]
    public async Task A_periodic_task_has_more_rounds_after_one_has_thrown()
    {
        await using var tasks = Create();
        var rounds = 0;
        tasks.Every("test-rounds", TimeSpan.FromSeconds(1), () =>
        {
            if (Interlocked.Increment(ref rounds) == 2) throw new IOException("disk full");
        });
        await TestAgent.UntilAsync(() =>
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            return rounds > 3;
        }, Dump);
        Assert.Equal(["task test-rounds failed: disk full"], _log);
    }

    [Fact]
    public async Task A_critical_task_must_not_return_but_a_startup_step_may()
    {
        await using var tasks = Create();
        tasks.RunOnce("test-step", _ => Task.CompletedTask);
        Assert.False(tasks.WhenFailed.IsCompleted);
        tasks.RunCritical("test-early", _ => Task.CompletedTask);
        var error = await Assert.ThrowsAsync<CriticalTaskException>(() => tasks.WhenFailed);
        Assert.Equal("task test-early failed: it exited early. Restart the process.", error.Message);
    }

    [Fact]
    public async Task Disposal_waits_for_the_tasks_and_their_cancellation_is_no_failure()
    {
        var tasks = Create();
        var cleanup = new TaskCompletionSource();
        tasks.RunCritical("test-canceled", new TaskCompletionSource().Task.WaitAsync);
        tasks.Run("test-slow", _ => cleanup.Task);
        await tasks.CancelAsync();
        var disposal = tasks.DisposeAsync();
        Assert.False(disposal.IsCompleted);
        cleanup.SetResult();
        await disposal;
        Assert.Empty(_log);
        Assert.False(tasks.WhenFailed.IsCompleted);
    }

    private TaskSupervisor Create() => new(new LineLogger(_log.Enqueue), _time);

    private string Dump() => string.Join('\n', _log);
}
