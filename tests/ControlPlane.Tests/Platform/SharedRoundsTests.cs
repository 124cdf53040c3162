using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Platform;

public sealed class SharedRoundsTests
{
    [Theory]
    [InlineData(25, 25)]
    [InlineData(250, 250)]
    [InlineData(1000, 1000)]
    [InlineData(30_000, 1000)]
    public void A_wait_ends_on_the_grid_and_the_following_ones_keep_the_rate(int milliseconds, int grid)
    {
        var interval = TimeSpan.FromMilliseconds(milliseconds);
        var random = new Random(milliseconds);
        for (var sample = 0; sample < 1000; sample++)
        {
            var now = random.NextInt64(1L << 40);
            var end = now + (long)SharedRounds.DelayAt(now, interval).TotalMilliseconds;
            Assert.Equal(0, end % grid);
            Assert.InRange(end - now, milliseconds - (grid / 2), milliseconds + (grid / 2));

            var afterRound = end + random.Next(grid / 2);
            var next = afterRound + (long)SharedRounds.DelayAt(afterRound, interval).TotalMilliseconds;
            Assert.Equal(end + milliseconds, next);
        }
    }

    [Fact]
    public async Task A_poll_on_demand_runs_no_round_until_it_is_woken_with_work()
    {
        var time = new FakeTimeProvider();
        var poll = new OnDemandPoll(time);
        var interval = TimeSpan.FromSeconds(1);
        var hasWork = false;
        var round = new TaskCompletionSource();
        using var stopping = new CancellationTokenSource();
        var running = await Task.Factory.StartNew(
            () => poll.RunAsync(interval, () => hasWork, round.SetResult, stopping.Token),
            stopping.Token, TaskCreationOptions.None, TaskScheduler.Default);
        time.Advance(10 * interval);
        Assert.False(round.Task.IsCompleted);

        hasWork = true;
        poll.Wake();
        time.Advance(interval);
        await round.Task.WaitAsync(TestContext.Current.CancellationToken);

        await stopping.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
    }
}
