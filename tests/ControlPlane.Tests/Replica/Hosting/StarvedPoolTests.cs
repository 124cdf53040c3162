using ControlPlane.Harness;

namespace ControlPlane.Tests.Replica.Hosting;

/// <summary>Runs alone, because it blocks the process's thread pool.</summary>
[Collection(nameof(AloneInTheProcess))]
public sealed class StarvedPoolTests
{
    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task Members_tick_exchange_messages_and_sync_while_no_pool_thread_is_free()
    {
        await using var group = await HostGroup.StartAsync(3);
        var follower = (await group.LeaderAsync() + 1) % 3;
        for (var member = 0; member < 3; member++) await group.PutCommittedAsync(member, "key", "before");

        // Far more blocked items than the pool adds threads within the timeout.
        var released = new ManualResetEventSlim();
        try
        {
            for (var item = 0; item < 10_000; item++) ThreadPool.QueueUserWorkItem(_ => released.Wait());
            var hasPoolRun = false;
            ThreadPool.QueueUserWorkItem(_ => hasPoolRun = true);

            // A busy member holds a proposal until its next tick.
            _ = group.PutAsync(follower, "key", "starved");
            Assert.True(SpinWait.SpinUntil(
                () => Enumerable.Range(0, 3).All(member => HostGroup.Value(group[member].Latest, "key") == "starved"),
                TestTimeout.Value));
            Assert.False(hasPoolRun);
        }
        finally
        {
            released.Set();
        }
    }
}
