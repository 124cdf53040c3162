using Xunit.Sdk;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

// Sibling queues with endless backlogs. The half-life is a day.
public sealed partial class AgingClusterTests
{
    private const double FivePoints = 0.05;

    private static readonly TimeSpan HalfHour = TimeSpan.FromMinutes(30);

    [Theory(Explicit = true)]
    [Trait("Speed", "Slow")]
    [InlineData(0, 12)]
    public Task Backlogged_siblings_get_gpus_in_proportion_to_their_weights(int first, int count) =>
        ForSeedsAsync(first, count, async (backlogs, number) =>
        {
            var random = backlogs.Random;
            var cluster = backlogs.Cluster;
            var gpus = number % 6 == 5 ? 16 : 1 + (number % 6);
            backlogs.StepsPerElection = 40;
            cluster.AddNode("n", cpu: 128, gpus: gpus);
            var guarantee = random.Next(2) == 0 ? $"'guarantee':{{'nvidia.com/gpu':'{gpus}'}}" : "";
            cluster.AddQueue("parent", guarantee);
            var parent = random.Next(2) == 0 ? ",'parent':'parent'" : "";
            var weights = random.GetItems<int>([1, 1, 2, 3, 10], random.Next(2, 4));
            for (var index = 0; index < weights.Length; index++)
            {
                cluster.AddQueue($"q{index}", $"'weight':{weights[index]}{parent}");
                cluster.Add(new($"web{index}", $"q{index}"), random.Next(3));
                var duration = HalfHour * random.Next(1, 3) * Math.Max(1, gpus / 2);
                backlogs.Add(new(BacklogCluster.JobOf($"job{index}", $"q{index}", gpus: 1), duration));
            }

            await backlogs.RunAsync(TimeSpan.FromDays(4));
            AssertProportional(backlogs, weights, $"{gpus} GPUs");
            Assert.Equal(0, cluster.VictimCount);
        });

    [Theory(Explicit = true)]
    [Trait("Speed", "Slow")]
    [InlineData(1, 3)]
    [InlineData(2, 3)]
    [InlineData(2, 1)]
    public async Task Gangs_take_turns_with_gangs_and_with_pods(int otherGangSize, int weight)
    {
        using var backlogs = TwoQueues(gpus: 2, weight);
        backlogs.Add(new(BacklogCluster.JobOf("a", "q0", gpus: 1), 2 * HalfHour, GangSize: 2));
        backlogs.Add(new(BacklogCluster.JobOf("b", "q1", 2 / otherGangSize), HalfHour, otherGangSize));
        await backlogs.RunAsync(TimeSpan.FromDays(1));
        AssertProportional(backlogs, [1, weight], "gangs");
    }

    [Fact]
    public async Task A_queue_with_a_third_of_the_cpus_gets_its_turns_on_the_only_gpu()
    {
        using var backlogs = TwoQueues(gpus: 1, weight: 1);
        backlogs.Cluster.Add(new("web", "q0", Cpu: 8));
        AddBacklogs(backlogs, "q0", "q1");
        await backlogs.RunAsync(TimeSpan.FromDays(1));
        AssertProportional(backlogs, [1, 1], "services");
        var messages = string.Join('\n', backlogs.Cluster.Pods.Select(SteppedCluster.MessageOf));
        Assert.Contains("It waits for its turn", messages);
        Assert.DoesNotContain("no turn", messages);
    }

    [Fact]
    public async Task A_pod_that_fits_nowhere_does_not_cost_its_queue_the_turns_of_those_behind_it()
    {
        using var backlogs = TwoQueues(gpus: 1, weight: 1);
        backlogs.Cluster.Add(new("web", "q0", Cpu: 8));
        backlogs.Cluster.Add(new("huge", "q0", Cpu: 25) { PriorityClass = "high" });
        AddBacklogs(backlogs, "q0", "q1");
        await backlogs.RunAsync(TimeSpan.FromHours(12));
        AssertProportional(backlogs, [1, 1], "a pod that fits nowhere");
    }

    [Fact]
    public async Task A_queue_whose_services_exceed_a_siblings_share_gets_no_turn_and_its_pods_say_so()
    {
        using var backlogs = TwoQueues(gpus: 1, weight: 10);
        backlogs.Cluster.Add(new("web", "q0", Cpu: 8), node: "n");
        AddBacklogs(backlogs, "q0", "q1");
        await backlogs.RunAsync(TimeSpan.FromHours(8));
        Assert.Equal((0, 0), (backlogs.GpuHoursOf("q0"), backlogs.Cluster.VictimCount));
        Assert.Contains("no turn while the services of queue \"q0\" alone use a larger share than queue \"q1\"",
            SteppedCluster.MessageOf(backlogs.Cluster.Pending("q0")[0]));
    }

    [Theory]
    [InlineData("q1")]
    [InlineData("new")]
    public async Task An_idle_or_new_queue_is_ahead_by_about_an_hour(string queue)
    {
        using var backlogs = TwoQueues(gpus: 1, weight: 1);
        AddBacklogs(backlogs, "q0");
        await backlogs.RunAsync(TimeSpan.FromDays(1));
        if (queue == "new") backlogs.Cluster.AddQueue(queue);
        AddBacklogs(backlogs, queue);
        await backlogs.RunAsync(TimeSpan.FromHours(8));
        Assert.InRange(backlogs.GpuHoursOf(queue), 4, 5);
    }

    [Theory]
    [InlineData("incomplete gang", "q1")]
    [InlineData("incomplete gang", "q2")]
    [InlineData("large gang", "q1")]
    [InlineData("affinity", "q1")]
    [InlineData("service", "q1")]
    public async Task A_pod_that_cannot_start_saves_up_no_turns_for_any_queue(string obstacle, string queue)
    {
        using var backlogs = TwoQueues(gpus: 1, weight: 1);
        var cluster = backlogs.Cluster;
        cluster.AddQueue("q2");
        var ghost = BacklogCluster.JobOf("ghost", "q1", gpus: 1);
        if (obstacle is "incomplete gang" or "large gang") cluster.AddGang(ghost, 2);
        if (obstacle == "incomplete gang") cluster.Remove(cluster.Pods[0]);
        if (obstacle == "affinity") cluster.Add(ghost with { More = AgingCluster.UnsatisfiableAffinity });
        if (obstacle == "service")
        {
            cluster.Add(new("web", "q0", Cpu: 8) { IsOwned = true }, node: "n");
            cluster.Add(ghost with { Cpu = 20 });
        }

        AddBacklogs(backlogs, "q0");
        await backlogs.RunAsync(TimeSpan.FromHours(12));
        AddBacklogs(backlogs, queue);
        await backlogs.RunAsync(TimeSpan.FromHours(8));
        Assert.InRange(backlogs.GpuHoursOf(queue), 4, 5);
    }

    [Fact]
    public async Task Turns_survive_an_election_before_each_of_them()
    {
        using var backlogs = TwoQueues(gpus: 1, weight: 3);
        backlogs.StepsPerElection = 1;
        AddBacklogs(backlogs, "q0", "q1");
        await backlogs.RunAsync(TimeSpan.FromHours(12));
        AssertProportional(backlogs, [1, 3], "elections");
    }

    private static BacklogCluster TwoQueues(int gpus, int weight)
    {
        var backlogs = new BacklogCluster((int)PropertyTest.Seed);
        backlogs.Cluster.AddNode("n", cpu: 24, gpus: gpus);
        backlogs.Cluster.AddQueue("q0");
        backlogs.Cluster.AddQueue("q1", $"'weight':{weight}");
        return backlogs;
    }

    private static void AddBacklogs(BacklogCluster backlogs, params string[] queues)
    {
        foreach (var queue in queues) backlogs.Add(new(BacklogCluster.JobOf(queue, queue, gpus: 1), HalfHour));
    }

    private static void AssertProportional(BacklogCluster backlogs, int[] weights, string what)
    {
        var fractions = weights.Select((_, index) => backlogs.FractionOf($"q{index}")).ToList();
        var error = weights.Zip(fractions, (weight, got) => Math.Abs(got - ((double)weight / weights.Sum()))).Max();
        Assert.True(error <= FivePoints, $"{what}: the weights {string.Join(':', weights)} got "
            + string.Join(':', fractions.Select(fraction => $"{fraction:P0}")));
    }

    private static async Task ForSeedsAsync(int first, int count, Func<BacklogCluster, int, Task> check)
    {
        var failures = new List<string>();
        for (var number = first; number < first + count; number++)
        {
            var seed = ((int)PropertyTest.Seed * 10_000) + number;
            using var backlogs = new BacklogCluster(seed);
            try
            {
                await check(backlogs, number);
            }
            catch (XunitException failure)
            {
                failures.Add($"seed {seed}: {failure.Message}");
            }
        }

        Assert.True(failures.Count == 0, string.Join('\n', failures));
    }
}
