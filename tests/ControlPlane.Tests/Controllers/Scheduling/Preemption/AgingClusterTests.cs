using Xunit.Sdk;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

/// <summary>Ages random clusters through the scheduling loop, and checks them against a brute-force oracle.</summary>
[Trait("Clock", "Simulated")]
public sealed partial class AgingClusterTests(ITestOutputHelper output)
{
    [Theory]
    [InlineData(0, 5)]
    // With the default seed, a gang that can never start is ahead of a guaranteed pod.
    [InlineData(10_112, 1)]
    [InlineData(5, 210, Explicit = true, Traits = ["Speed", "Slow"])]
    [Trait("FeatureOff", "lasting-reservations")]
    [Trait("FeatureOff", "borrower-promotion")]
    public async Task At_rest_every_pod_that_may_preempt_runs_and_no_victim_was_protected(int first, int count)
    {
        var failures = new List<string>();
        var cycledCount = 0;
        var displacedCount = 0;
        var victimCount = 0;
        for (var number = first; number < first + count; number++)
        {
            var seed = ((int)PropertyTest.Seed * 10_000) + number;
            var hasTwin = number % 8 == 0;
            using var cluster = new AgingCluster(seed, hasTwin ? Ghosts.Deleted : Ghosts.None);
            try
            {
                await cluster.RunAsync();
                cycledCount += cluster.HasCycled ? 1 : 0;
                displacedCount += cluster.HasDisplaced ? 1 : 0;
                victimCount += cluster.VictimCount;
                if (!hasTwin) continue;
                using var twin = new AgingCluster(seed, Ghosts.Pending);
                await twin.RunAsync();
                cluster.CheckSameAs(twin);
            }
            catch (XunitException failure)
            {
                failures.Add($"seed {seed}: {failure.Message}\n{cluster.Log}");
            }
        }

        output.WriteLine($"{count} clusters, {victimCount} victims, {cycledCount} waited to break a cycle, "
            + $"{displacedCount} displaced a nomination");
        var summary = string.Join('\n', failures.Select(failure => failure.Split('\n')[0]));
        Assert.True(failures.Count == 0, $"{summary}\n\n{string.Join("\n\n", failures.Take(5))}");
        Assert.InRange(victimCount, count, int.MaxValue);
        Assert.InRange(cycledCount, 0, Math.Max(1, count / 100));
        Assert.InRange(displacedCount, 0, Math.Max(1, count / 20));
    }
}
