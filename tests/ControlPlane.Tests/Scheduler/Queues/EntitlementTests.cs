using ControlPlane.Scheduler.Queues;
using static ControlPlane.Tests.Scheduler.Queues.Pool;

namespace ControlPlane.Tests.Scheduler.Queues;

/// <summary>Entitlements treat pods as divisible, so the published examples come out as exact fractions.</summary>
public sealed class EntitlementTests
{
    [Theory]
    [InlineData(9, 18, 1, 1, 1, 4, 3, 1, 3, 2)]
    [InlineData(9, 18, 2, 1, 1, 4, 3, 1, 54 / 13.0, 18 / 13.0)]
    [InlineData(9, 18, 1, 2, 1, 4, 3, 1, 1.8, 2.4)]
    [InlineData(30, 30, 1, 1, 1, 3, 1, 1, 5, 15)]
    [InlineData(70, 70, 1, 1, 2, 2, 1, 2, 17.5, 17.5)]
    [InlineData(10, 10, 1, 1, 2, 1, 1, 2, 10 / 3.0, 10 / 3.0)]
    // With more CPU, the second queue gets less. DRF does not guarantee resource monotonicity.
    [InlineData(20, 10, 1, 1, 2, 1, 1, 2, 5, 2.5)]
    public void Two_queues_get_equal_dominant_shares(
        long cpu, long memory, int weightA, int weightB, long cpuA, long memoryA, long cpuB, long memoryB, double a,
            double b) =>
        Expect([a, b], new Pool([cpu, memory], (Queue("A", weight: weightA), [cpuA, memoryA]),
            (Queue("B", weight: weightB), [cpuB, memoryB])).Entitled());

    [Fact]
    public void A_tree_starves_no_leaf()
    {
        Expect([5, 10, 5], Tree(0, 1).Entitled());
        Expect([5, 5, 5], Tree(1, 1).Entitled());

        static Pool Tree(long cpu, long memory) => new(
            [10, 10], (Queue("a"), [cpu, memory]), (Queue("p"), null), (Queue("pa", "p"), [1, 0]),
                (Queue("pb", "p"), [0, 1]));
    }

    [Fact]
    public void Weights_apply_within_the_parent_and_idle_capacity_goes_to_siblings()
    {
        var pool = new Pool(
            [480], (Queue("a", weight: 5), null), (Queue("a1", "a", 2), [1]), (Queue("a2", "a"), [1]),
                (Queue("a3", "a", 2), [1]),
            (Queue("b", weight: 2), [1]), (Queue("c", weight: 2), [1]), (Queue("d"), [1]));
        Expect([160, 80, 0, 96, 96, 48], pool.Entitled(("a3", 0)));
    }

    [Fact]
    public void A_guarantee_is_a_floor_and_no_addition()
    {
        // By weight alone, B would get next to nothing.
        Expect([6, 4], new Pool([10], (Queue("A", weight: 1000), [1]), (Queue("B", guarantee: [4]), [1])).Entitled(),
            0.01);
        Expect([5, 5], new Pool([10], (Queue("A"), [1]), (Queue("B", guarantee: [4]), [1])).Entitled());
        Expect([5, 5],
            new Pool([10, 1000], (Queue("A"), [1, 1]), (Queue("B", guarantee: [2, 500]), [1, 1])).Entitled());
    }

    [Fact]
    public void Limits_and_demand_end_the_growth_and_tiers_come_in_turn()
    {
        Expect([7, 3], new Pool([10], (Queue("A"), [1]), (Queue("B", limit: [3]), [1])).Entitled());
        Expect([8, 2], new Pool([10], (Queue("A"), [1]), (Queue("B"), [1])).Entitled(("B", 2)));
        var tiers = new Pool(
            [10], (Queue("dev", guarantee: [1]) with { Tier = QueueTier.Preemptible }, [1]),
            (Queue("prod") with { Tier = QueueTier.Production }, [1]), (Queue("staging"), [1]));
        Expect([1, 6, 3], tiers.Entitled(("prod", 6)));
        Expect([1, 9, 0], tiers.Entitled());
    }

    // Ghodsi et al., section 3: sharing incentive, envy-freeness, Pareto efficiency and strategy-proofness.
    [Theory]
    [InlineData(3_000)]
    [InlineData(100_000, Explicit = true, Traits = ["Speed", "Slow"])]
    public void The_properties_of_dominant_resource_fairness_hold_on_random_instances(int instanceCount)
    {
        for (var seed = 0; seed < instanceCount; seed++)
        {
            var random = new Random(seed);
            var count = random.Next(2, 6);
            long[] capacity = [.. Enumerable.Range(0, random.Next(1, 4)).Select(_ => random.NextInt64(10, 100))];
            long[][] pods = [.. Enumerable.Range(0, count).Select(_ =>
                capacity.Select(_ => random.NextInt64(0, 10)).ToArray())];
            foreach (var pod in pods) pod[0] += pod.All(amount => amount == 0) ? 1 : 0;
            var got = Entitled(pods);
            for (var one = 0; one < count; one++)
            {
                Assert.True(got[one] >= Useful(pods[one], capacity.Select(amount => (double)amount / count)) - 1e-6,
                    $"seed {seed}: below an equal split");
                for (var other = 0; other < count; other++)
                {
                    var envied = Useful(pods[one], pods[other].Select(amount => amount * got[other]));
                    Assert.True(other == one || envied <= got[one] + 1e-6, $"seed {seed}: envy");
                }

                var left = capacity.Select((amount, i) =>
                    amount - pods.Select((pod, queue) => pod[i] * got[queue]).Sum());
                Assert.True(Useful(pods[one], left) < 1e-6, $"seed {seed}: room is wasted");
            }

            var liar = random.Next(count);
            long[][] said = [.. pods.Select(pod => (long[])pod.Clone())];
            for (var i = 0; i < capacity.Length; i++) said[liar][i] = said[liar][i] > 0 ? said[liar][i]
                + random.Next(10) : random.Next(4) / 3;
            var gain = Useful(pods[liar], said[liar].Select(amount => amount * Entitled(said)[liar]));
            Assert.True(gain <= got[liar] + 1e-6, $"seed {seed}: a lie helped");

            double[] Entitled(long[][] asked) =>
                new Pool(capacity, [.. asked.Select((pod, queue) => (Queue($"{queue}"), (long[]?)pod))]).Entitled();
        }

        static double Useful(long[] pod, IEnumerable<double> room) =>
            room.Zip(pod, (have, need) => need > 0 ? have / need : double.PositiveInfinity).Min();
    }

    private static void Expect(double[] expected, double[] actual, double tolerance = 1e-6)
    {
        Assert.Equal(expected.Length, actual.Length);
        for (var i = 0; i < expected.Length; i++) Assert.Equal(expected[i], actual[i], tolerance);
    }
}
