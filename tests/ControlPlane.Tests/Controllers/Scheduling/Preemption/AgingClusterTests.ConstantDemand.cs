using ControlPlane.Placement.Preemption;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

// Sibling queues whose demand never changes, and whose pods never end.
public sealed partial class AgingClusterTests
{
    [Theory]
    [InlineData(0, 10)]
    [InlineData(10, 60, Explicit = true, Traits = ["Speed", "Slow"])]
    public async Task With_constant_demand_no_two_queues_preempt_each_other(int first, int count)
    {
        var victimCount = 0;
        for (var number = first; number < first + count; number++)
        {
            var seed = ((int)PropertyTest.Seed * 10_000) + number;
            var random = new Random(seed);
            using var cluster = new SteppedCluster();
            for (var node = 0; node < 2; node++) cluster.AddNode($"n{node}", cpu: 8, memoryGi: 16, gpus: 4);
            cluster.AddQueue("a", $"'weight':{random.Next(1, 3)}");
            cluster.AddQueue("b");
            cluster.Add(new("train", "a", Cpu: random.Next(2), Gpus: 1), random.Next(4, 8));
            cluster.Add(new("web", "a", MemoryGi: random.Next(2)), random.Next(4, 14));
            await cluster.SettleAsync();
            cluster.Add(new("infer", "b", random.Next(2, 6), random.Next(3), Gpus: 1), 4);
            cluster.Add(new("batch", "b", random.Next(1, 3), random.Next(4)), random.Next(6));
            var losers = await QueuesPreemptedUntilRestAsync(cluster);
            Assert.True(losers.Count < 2, $"seed {seed}: both queues lost pods");
            victimCount += cluster.VictimCount;
        }

        Assert.InRange(victimCount, count / 2, int.MaxValue);
    }

    [Fact]
    public async Task A_queue_with_most_gpus_keeps_the_cpus_of_its_equal_part()
    {
        using var cluster = new SteppedCluster();
        cluster.AddNode("n", cpu: 16, gpus: 16);
        cluster.AddQueue("a");
        cluster.AddQueue("b");
        cluster.Add(new("train", "a", Cpu: 0, Gpus: 12));
        cluster.Add(new("web", "a"), 8);
        await cluster.SettleAsync();
        cluster.Add(new("infer", "b", Cpu: 4, Gpus: 1), 4);
        Assert.Empty(await QueuesPreemptedUntilRestAsync(cluster));
        Assert.Equal(2, cluster.Running("infer").Count);
    }

    [Fact]
    public async Task A_queue_with_all_gpus_evicts_no_cpu_pods_of_a_neighbor()
    {
        using var cluster = new SteppedCluster();
        cluster.AddNode("n", cpu: 8, gpus: 2);
        cluster.AddQueue("a");
        cluster.AddQueue("b");
        cluster.Add(new("train", "a", Gpus: 2));
        cluster.Add(new("batch", "b"), 7);
        await cluster.SettleAsync();
        cluster.Add(new("web", "a"), 4);
        Assert.Empty(await QueuesPreemptedUntilRestAsync(cluster));
    }

    // Replaces victims until there are none. No pod may then be waiting for the delay that breaks cycles.
    private static async Task<HashSet<string>> QueuesPreemptedUntilRestAsync(SteppedCluster cluster)
    {
        var losers = new HashSet<string>();
        await cluster.StepAsync();
        for (var step = 0; cluster.Terminating is [_, ..] victims; step++)
        {
            Assert.True(step < 50, "Preemption does not stop.");
            foreach (var victim in victims)
            {
                losers.Add(victim.Metadata.Namespace!);
                cluster.Finish(victim);
            }

            await cluster.StepAsync();
        }

        Assert.DoesNotContain(Obstacle.Cycle, cluster.State.Waiting.Select(cluster.State.Searches.Of)
            .Select(record => record?.Obstacle));
        return losers;
    }
}
