using System.Collections.Concurrent;
using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent;

public sealed class CacheWriterTests
{
    [Fact]
    public async Task A_hung_disk_does_not_block_the_caller_and_later_gets_the_latest_content()
    {
        using var diskWorks = new ManualResetEventSlim();
        var files = new ConcurrentDictionary<string, int>();
        var writer = new CacheWriter((path, content) =>
        {
            diskWorks.Wait(TestContext.Current.CancellationToken);
            files[path] = (int)content;
        });

        for (var version = 1; version <= 1000; version++) writer.Write(version % 2 == 0 ? "even" : "odd", version);
        Assert.Empty(files);

        diskWorks.Set();
        await Eventually.UntilAsync(
            () => files.GetValueOrDefault("odd") == 999 && files.GetValueOrDefault("even") == 1000,
            () => string.Join(' ', files));
    }
}
