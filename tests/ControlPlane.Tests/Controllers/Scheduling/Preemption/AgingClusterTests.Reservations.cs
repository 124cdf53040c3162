using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

// Large pods and gangs beside endless backlogs of small pods.
public sealed partial class AgingClusterTests
{
    private const int NodeGpus = BacklogCluster.GpusPerNode;

    [Theory]
    [InlineData(0, 4)]
    [InlineData(4, 20, Explicit = true, Traits = ["Speed", "Slow"])]
    public Task Large_work_that_fits_beside_the_endless_pods_starts_within_a_bound(int first, int count) =>
        ForSeedsAsync(first, count, async (backlogs, number) =>
        {
            var random = backlogs.Random;
            var cluster = backlogs.Cluster;
            var duration = TimeSpan.FromMinutes(random.GetItems<int>([10, 30, 60, 240], 1)[0]);
            var gangSize = random.Next(1, 3);
            var isOwnQueue = number % 2 == 0;
            var isPreemptible = number % 4 >= 2;
            foreach (var name in (string[])["q0", "q1"])
            {
                cluster.AddQueue(name, isPreemptible ? "'tier':'preemptible'" : "");
            }

            var endlessCount = random.Next(2);
            for (var node = 0; node < endlessCount + gangSize; node++)
            {
                cluster.AddNode($"n{node}", cpu: 32, gpus: NodeGpus);
            }

            var report = new RevocableCapacity(0, 0, cluster.Time.GetUtcNow());
            cluster.Api.Patch(new(Node.Resource, null, "n0"),
                Given.Parse($"{{'metadata':{{'annotations':{{'{RevocableCapacity.Annotation}':'{report}'}}}}}}"));
            cluster.Add(BacklogCluster.JobOf("endless", "q0", gpus: 1), endlessCount, "n0");
            backlogs.Add(new(BacklogCluster.JobOf("small", isOwnQueue ? "q1" : "q0", gpus: 1), duration));
            await backlogs.RunAsync(duration);
            var large = BacklogCluster.JobOf("large", "q1", NodeGpus);
            if (gangSize == 1) cluster.Add(large);
            else cluster.AddGang(large, gangSize);

            // It stalls until its timeout exceeds the duration, and once behind the endless pod. Each attempt waits
            // for the pods of the last one to finish, and then for its own.
            var attemptCount = 1 + Math.Ceiling(Math.Log(duration.TotalMinutes / 5, 4)) + endlessCount;
            var bound = duration * ((2 * attemptCount) + 1);
            Assert.True(await backlogs.RunAsync(bound, until: "large"),
                $"{gangSize} large pods have not started within {bound} beside pods of {duration}");
        });

    [Theory]
    [InlineData(0, 1)]
    [InlineData(1, 7, Explicit = true, Traits = ["Speed", "Slow"])]
    public Task Backlogs_of_small_and_of_large_pods_get_gpus_in_proportion_to_their_weights(int first, int count) =>
        ForSeedsAsync(first, count, async (backlogs, number) =>
        {
            var random = backlogs.Random;
            var cluster = backlogs.Cluster;
            backlogs.StepsPerElection = 200;
            cluster.AddNode("n", cpu: 128, gpus: NodeGpus);
            var weights = random.GetItems<int>([1, 1, 2, 3], 2);
            int[] sizes = [1 + (number % 4), NodeGpus];
            random.Shuffle(sizes);
            for (var index = 0; index < weights.Length; index++)
            {
                cluster.AddQueue($"q{index}", $"'weight':{weights[index]}");
                cluster.Add(new($"web{index}", $"q{index}"), random.Next(3));
                var gangSize = sizes[index] == NodeGpus ? random.Next(1, 3) : 1;
                var job = BacklogCluster.JobOf($"job{index}", $"q{index}", sizes[index] / gangSize);
                backlogs.Add(new(job, 2 * HalfHour, gangSize));
            }

            await backlogs.RunAsync(TimeSpan.FromDays(3));
            AssertProportional(backlogs, weights, $"pods of {string.Join(" and ", sizes)} GPUs");
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_team_that_reserves_behind_its_own_endless_pod_holds_up_no_other(bool isUnderLimit)
    {
        using var backlogs = new BacklogCluster((int)PropertyTest.Seed);
        var cluster = backlogs.Cluster;
        cluster.AddNode("n", cpu: 32, gpus: NodeGpus);
        cluster.AddQueue("q0", isUnderLimit ? "'limit':{'nvidia.com/gpu':'6'}" : "");
        cluster.AddQueue("q1");
        cluster.Add(BacklogCluster.JobOf("endless", "q0", gpus: 1), node: "n");
        for (var number = 0; number < 3; number++)
        {
            cluster.AddGang(BacklogCluster.JobOf($"stuck{number}", "q0", isUnderLimit ? 3 : 4), 2);
        }

        AddBacklogs(backlogs, "q1");
        await backlogs.RunAsync(TimeSpan.FromHours(5));
        Assert.InRange(backlogs.GpuHoursOf("q1"), 0.9 * 7 * 5, 7 * 5.01);
        cluster.Add(BacklogCluster.JobOf("large", "q1", gpus: 7));
        Assert.True(await backlogs.RunAsync(TimeSpan.FromHours(3), until: "large"));
    }

    [Theory]
    [InlineData("a service arrives")]
    [InlineData("six hours pass")]
    public async Task A_gang_that_needs_the_whole_cluster_keeps_its_turn_until(string end)
    {
        using var backlogs = new BacklogCluster((int)PropertyTest.Seed);
        var cluster = backlogs.Cluster;
        foreach (var name in (string[])["q0", "q1"])
        {
            cluster.AddQueue(name);
            cluster.AddNode(name, cpu: 32, gpus: NodeGpus);
        }

        AddBacklogs(backlogs, "q0");
        await backlogs.RunAsync(HalfHour);
        cluster.AddGang(BacklogCluster.JobOf("large", "q1", NodeGpus), 2);
        Assert.True(await backlogs.RunAsync(7 * HalfHour, until: "large"));
        cluster.ChangeLeader();
        await backlogs.RunAsync(TimeSpan.FromHours(5));
        Assert.Equal((2, 0), (cluster.Running("large").Count, cluster.VictimCount));

        if (end == "a service arrives") cluster.Add(new("infer", "q0", Gpus: 1));
        else cluster.Time.Advance(TimeSpan.FromHours(1));
        await cluster.SettleAsync();
        Assert.Single(cluster.Running("large"));
    }

    [Fact]
    public async Task A_pod_that_never_finishes_terminating_stalls_a_reservation_only_once()
    {
        using var cluster = new SteppedCluster();
        cluster.AddNode("n", cpu: 32, gpus: NodeGpus);
        cluster.AddQueue("q0");
        cluster.Add(BacklogCluster.JobOf("stuck", "q0", gpus: 1), node: "n");
        cluster.Api.Delete(SteppedCluster.KeyOf(Assert.Single(cluster.Pods)));
        Assert.Single(cluster.Terminating);
        cluster.AddGang(BacklogCluster.JobOf("large", "q0", NodeGpus / 2), 2);
        await cluster.StepAsync();
        Assert.Equal(2, cluster.State.Reserving.Count);

        cluster.Time.Advance(TimeSpan.FromMinutes(5));
        await cluster.StepAsync();
        Assert.Empty(cluster.State.Reserving);

        cluster.Remove(Assert.Single(cluster.Terminating));
        await cluster.StepAsync();
        Assert.Equal(2, cluster.Running("large").Count);
    }

    [Theory]
    [InlineData(0, 4, 600)]
    [InlineData(3, 2, 500)]
    public async Task A_gang_does_not_keep_reserving_gpus_that_fit_only_its_sum(int endlessCount, int size, int milli)
    {
        using var cluster = new SteppedCluster();
        cluster.AddNode("n", cpu: 32, gpus: 3);
        cluster.AddQueue("q0");
        cluster.Add(BacklogCluster.JobOf("endless", "q0", gpus: 0) with { GpuMilli = 600 }, endlessCount, "n");
        cluster.AddGang(BacklogCluster.JobOf("gang", "q0", gpus: 0) with { GpuMilli = milli }, size);
        await cluster.StepAsync();
        Assert.Equal(endlessCount > 0, cluster.State.Reserving.Count > 0);

        cluster.Time.Advance(TimeSpan.FromMinutes(5));
        await cluster.StepAsync();
        Assert.Equal((0, size), (cluster.State.Reserving.Count, cluster.Pending("gang").Count));
    }

    [Fact]
    public async Task A_team_that_replaces_its_endless_pod_keeps_another_from_reserving_for_five_minutes_at_most()
    {
        using var cluster = new SteppedCluster();
        foreach (var name in (string[])["q0", "q1"])
        {
            cluster.AddQueue(name);
            cluster.AddNode(name, cpu: 32, gpus: NodeGpus);
            cluster.Add(JobOn(name, $"endless-{name}", gpus: 1), node: name);
        }

        cluster.AddGang(JobOn("q0", "stuck", NodeGpus / 2), 2);
        await cluster.StepAsync();
        foreach (var minutes in (int[])[5, 20])
        {
            Assert.Null(await HolderAfterAsync(minutes));
            var endless = Assert.Single(cluster.Running("endless-q0"));
            cluster.Remove(endless);
            cluster.Add(cluster.AppOf(endless), node: "q0");
            Assert.Equal("q0", await HolderAfterAsync(0));
        }

        cluster.AddGang(JobOn("q1", "large", NodeGpus / 2), 2);
        Assert.Equal("q0", await HolderAfterAsync(4));
        Assert.Equal("q1", await HolderAfterAsync(1));
        Assert.Equal("q1", await HolderAfterAsync(4));
        cluster.Remove(Assert.Single(cluster.Running("endless-q1")));
        await cluster.StepAsync();
        Assert.Equal(2, cluster.Running("large").Count);

        static App JobOn(string queue, string name, int gpus) =>
            BacklogCluster.JobOf(name, queue, gpus) with { Selector = ("host", queue) };

        async Task<string?> HolderAfterAsync(int minutes)
        {
            cluster.Time.Advance(TimeSpan.FromMinutes(minutes));
            await cluster.StepAsync();
            return cluster.State.Reserving.FirstOrDefault()?.Queue.Name;
        }
    }

    [Fact]
    public async Task A_single_pod_reserves_under_its_queues_limit()
    {
        using var backlogs = new BacklogCluster((int)PropertyTest.Seed);
        var cluster = backlogs.Cluster;
        cluster.AddNode("n", cpu: 32, gpus: 2 * NodeGpus);
        cluster.AddQueue("q0", $"'limit':{{'nvidia.com/gpu':'{NodeGpus}'}}");
        AddBacklogs(backlogs, "q0");
        await backlogs.RunAsync(HalfHour);
        cluster.Add(BacklogCluster.JobOf("large", "q0", NodeGpus));
        Assert.True(await backlogs.RunAsync(7 * HalfHour, until: "large"));
        Assert.Empty(cluster.Running("q0"));
    }
}
