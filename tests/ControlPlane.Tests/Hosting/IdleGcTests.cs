using ControlPlane.Server.Hosting;

namespace ControlPlane.Tests.Hosting;

public sealed class IdleGcTests
{
    [Theory]
    [InlineData(0, 20, 25, true)]
    [InlineData(0, 1, 2, false)]
    [InlineData(0, 20, 500, false)]
    [InlineData(5, 20, 25, false)]
    [InlineData(5, 200, 900, true)]
    [InlineData(80, 200, 300, false)]
    public void The_quieter_the_server_the_less_garbage_is_worth_a_pause(
        long recentMiB, long garbageMiB, long heapMiB, bool isDue) =>
        Assert.Equal(isDue, IdleGc.IsDue(recentMiB << 20, garbageMiB << 20, heapMiB << 20));

    [Theory]
    [InlineData(1, 50, true)]
    [InlineData(200, 50, false)]
    [InlineData(1, 300, false)]
    public void Only_a_small_heap_of_an_idle_server_is_compacted(long recentMiB, long liveMiB, bool compacts) =>
        Assert.Equal(compacts, IdleGc.CanCompact(recentMiB << 20, liveMiB << 20));
}
