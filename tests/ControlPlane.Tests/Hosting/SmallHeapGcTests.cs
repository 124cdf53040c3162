using ControlPlane.Server.Hosting;

namespace ControlPlane.Tests.Hosting;

public sealed class SmallHeapGcTests
{
    [Theory]
    [InlineData(15, 15, 20, 10, null)]
    [InlineData(15, 15, 21, 10, 0)]
    [InlineData(15, 21, 27, 10, 2)]
    [InlineData(15, 21, 27, 100, 0)]
    [InlineData(30, 30, 39, 10, null)]
    [InlineData(33, 45, 60, 10, null)]
    [InlineData(15, 40, 65, 10, null)]
    public void Budgets_grow_with_the_live_size_and_a_large_or_slow_heap_is_not_compacted(
        long liveMiB, long survivedMiB, long heapMiB, int lastPauseMilliseconds, int? generation)
    {
        var pacer = new SmallHeapGc();
        var end = TimeSpan.FromMilliseconds(lastPauseMilliseconds);
        pacer.OnCollected(2, liveMiB << 20, TimeSpan.Zero, end);
        pacer.OnCollected(0, survivedMiB << 20, end, end);
        Assert.Equal(generation, pacer.DueGeneration(heapMiB << 20, TimeSpan.FromSeconds(1)));
    }
}
