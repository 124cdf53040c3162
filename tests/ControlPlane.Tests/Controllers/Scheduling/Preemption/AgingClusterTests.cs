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
    // With the default seed, a pod could take reserved memory only by displacing its queue's borrowers.
    [InlineData(19, 1)]
    [InlineData(5, 210, Explicit = true, Traits = ["Speed", "Slow"])]
    [InlineData(0, 4, true)]
    // With the default seed, the holder of the reservation must preempt where an alike pod has failed.
    [InlineData(96, 1, true)]
    // With the default seed, a pod could take a reserved CPU only by displacing its queue's borrowers.
    [InlineData(86, 1, true)]
    // With the default seed, a replacement starts first and is then preempted, which the plan must predict.
    [InlineData(53, 1, true)]
    [InlineData(4, 96, true, Explicit = true, Traits = ["Speed", "Slow"])]
    public async Task At_rest_every_pod_that_may_preempt_runs_and_no_victim_was_protected(
        int first, int count, bool isMixed = false)
    {
        var failures = new List<string>();
        var cycledCount = 0;
        var displacedCount = 0;
        var victimCount = 0;
        for (var number = first; number < first + count; number++)
        {
            var seed = ((int)PropertyTest.Seed * 10_000) + number;
            var hasTwin = number % 8 == 0 && !isMixed;
            using var cluster = new AgingCluster(seed, hasTwin ? Ghosts.Deleted : Ghosts.None, isMixed)
            {
                ChecksPlan = isMixed,
            };
            try
            {
                await cluster.RunAsync();
                cycledCount += cluster.HasCycled ? 1 : 0;
                displacedCount += cluster.HasDisplaced ? 1 : 0;
                victimCount += cluster.VictimCount;
                if (isMixed) await cluster.CheckPlanAsync();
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

    /// <summary>
    /// To compare two commits, set <c>AGING_DECISIONS</c> to a directory, which gets a file for each seed, and
    /// <c>AGING_SEEDS</c> to their number.
    /// </summary>
    [Fact]
    public async Task A_seed_determines_every_decision()
    {
        Assert.Equal(await DecisionsOfAsync(1), await DecisionsOfAsync(1));
        if (Environment.GetEnvironmentVariable("AGING_DECISIONS") is not { } directory) return;
        Directory.CreateDirectory(directory);
        var count = int.Parse(Environment.GetEnvironmentVariable("AGING_SEEDS") ?? "100");
        for (var number = 0; number < count; number++)
        {
            var path = Path.Combine(directory, $"{PropertyTest.Seed}-{number:d4}.txt");
            File.WriteAllText(path, await DecisionsOfAsync(number));
        }
    }

    // A failed check is a decision too, so that one seed does not end a recording.
    private static async Task<string> DecisionsOfAsync(int number)
    {
        using var cluster = new AgingCluster(((int)PropertyTest.Seed * 10_000) + number, Ghosts.None, number % 5 > 0);
        var failure = await Record.ExceptionAsync(cluster.RunAsync);
        return cluster.Decisions() + (failure is null ? "" : $"\nfailed: {failure.Message}\n{cluster.Log}");
    }
}
