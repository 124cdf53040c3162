using ControlPlane.Harness;
using ControlPlane.Replica.Hosting;

namespace ControlPlane.Tests.Replica.Hosting;

public sealed class LoopThreadTests
{
    [Fact]
    public async Task Racing_inputs_are_all_handled_and_never_on_the_thread_pool()
    {
        const int PosterCount = 3, InputsEach = 100_000;
        int queued = 0, handled = 0, pooled = 0;
        var thread = new LoopThread(() => Volatile.Read(ref queued) > 0);
        var running = thread.RunAsync(async () =>
        {
            while (await thread)
            {
                handled += Interlocked.Exchange(ref queued, 0);
                if (Thread.CurrentThread.IsThreadPoolThread) pooled++;
            }
        });
        await Task.WhenAll(Enumerable.Range(0, PosterCount)
            .Select(_ => ControlPlane.Replica.DedicatedThread.RunAsync("poster", Post)));

        Assert.True(SpinWait.SpinUntil(
            () => Volatile.Read(ref handled) == PosterCount * InputsEach, TestTimeout.Value));
        thread.Stop();
        await running.OrTimeoutAsync();
        Assert.Equal(0, pooled);

        void Post()
        {
            for (var input = 0; input < InputsEach; input++)
            {
                Interlocked.Increment(ref queued);
                thread.RunIfIdle();
            }
        }
    }
}
