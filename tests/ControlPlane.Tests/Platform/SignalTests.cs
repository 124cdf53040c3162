using ControlPlane.Harness;

namespace ControlPlane.Tests.Platform;

public sealed class SignalTests
{
    [Fact]
    public async Task Many_sets_before_a_wait_wake_it_once()
    {
        var signal = new Signal();
        signal.Set();
        signal.Set();
        await signal.WaitAsync();
        var second = signal.WaitAsync();
        Assert.False(second.IsCompleted);
        signal.Set();
        await second;
    }

    [Fact]
    public async Task A_cancelled_wait_ends_and_the_next_one_waits_for_a_set()
    {
        var signal = new Signal();
        using var stopping = new CancellationTokenSource();
        var cancelled = signal.WaitAsync(stopping.Token).AsTask();
        Assert.False(cancelled.IsCompleted);
        await stopping.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled.OrTimeoutAsync());
        var next = signal.WaitAsync(CancellationToken.None).AsTask();
        Assert.False(next.IsCompleted);
        signal.Set();
        await next.OrTimeoutAsync();
    }

    [Fact]
    public async Task A_set_that_follows_a_cancellation_is_kept_for_the_next_wait()
    {
        var signal = new Signal();
        using var timeout = new CancellationTokenSource();
        var expired = signal.WaitAsync(timeout.Token).AsTask();
        await timeout.CancelAsync();
        signal.Set();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => expired.OrTimeoutAsync());
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => signal.WaitAsync(timeout.Token).AsTask());
        Assert.True(signal.TryReset());
        Assert.False(signal.TryReset());
    }

    [Fact]
    public async Task No_set_is_lost_between_two_threads()
    {
        const int Rounds = 20_000;
        var signal = new Signal();
        var produced = 0;
        var consumed = 0;
        var producer = Task.Run(() =>
        {
            for (var i = 1; i <= Rounds; i++)
            {
                Volatile.Write(ref produced, i);
                signal.Set();
            }
        });
        while (consumed < Rounds)
        {
            await signal.WaitAsync().AsTask().OrTimeoutAsync();
            consumed = Volatile.Read(ref produced);
        }

        await producer;
    }
}
