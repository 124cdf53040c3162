using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Controllers.Jobs;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

// Gangs with `disruptionMode: all`.
public sealed partial class AgingClusterTests
{
    private static readonly App Rank = BacklogCluster.JobOf("rank", "q0", NodeGpus);

    [Fact]
    public async Task An_endless_gang_yields_the_pool_as_a_whole_and_returns_as_a_whole()
    {
        using var cluster = await RunningGangAsync(nodeCount: 2, size: 2);

        cluster.Add(BacklogCluster.JobOf("small", "q1", gpus: 1));
        await cluster.SettleAsync();
        cluster.ChangeLeader();
        await cluster.SettleAsync();

        Assert.Empty(cluster.Running("rank"));
        cluster.Remove(Assert.Single(cluster.Running("small")));
        await cluster.SettleAsync();
        Assert.Equal((2, 2), (cluster.Running("rank").Count, cluster.VictimCount));
    }

    [Fact]
    public async Task A_single_pod_is_preempted_before_a_gang()
    {
        using var cluster = await RunningGangAsync(nodeCount: 3, size: 2);
        cluster.Add(Rank with { Name = "single" });
        await cluster.SettleAsync();
        SetPhase(cluster, cluster.Running("rank")[0], PodPhase.Failed);
        cluster.Add(Rank with { IsGang = true });
        await cluster.SettleAsync();

        cluster.Add(BacklogCluster.JobOf("small", "q1", gpus: 1));
        await cluster.SettleAsync();

        Assert.Equal((2, 0), (cluster.Running("rank").Count, cluster.Running("single").Count));
    }

    [Theory]
    [InlineData(false, PodPhase.Failed)]
    [InlineData(true, PodPhase.Succeeded)]
    public async Task A_failed_member_stops_the_others_and_is_the_only_failure(bool hasElection, string exit)
    {
        using var cluster = await RunningGangAsync(nodeCount: 4, size: 4);
        SetPhase(cluster, cluster.Running("rank")[0], PodPhase.Succeeded);
        await cluster.StepAsync();
        Assert.Empty(cluster.Terminating);

        SetPhase(cluster, cluster.Running("rank")[0], PodPhase.Failed);
        if (hasElection) cluster.ChangeLeader();
        await cluster.StepAsync();

        Assert.Equal(2, cluster.Terminating.Count);
        var actions = cluster.Pods.Skip(1)
            .Select(pod => pod.IsFinished ? pod : pod with { Status = pod.Status with { Phase = exit } })
            .Select(JobPods.WithGangOutcome).Where(pod => pod.Status.Phase == PodPhase.Failed)
            .Select(pod => PodFailureRules.Evaluate(new JobSpec { BackoffLimit = 1 }, pod).Action);
        Assert.Equal(["Count", "Ignore", "Ignore"], actions);
        await cluster.SettleAsync();
        Assert.Empty(cluster.Running("rank"));
        cluster.Add(Rank with { IsGang = true });
        await cluster.SettleAsync();
        Assert.Equal(3, cluster.Running("rank").Count);
    }

    [Fact]
    public async Task A_new_leader_restarts_a_gang_whose_succeeded_member_was_deleted()
    {
        using var cluster = await RunningGangAsync(nodeCount: 3, size: 3);
        SetPhase(cluster, cluster.Running("rank")[0], PodPhase.Succeeded);
        foreach (var pod in cluster.Pods.ToList()) cluster.Remove(pod);
        await cluster.SettleAsync();
        cluster.ChangeLeader();
        cluster.Add(Rank with { IsGang = true }, 2);
        await cluster.SettleAsync();
        Assert.Empty(cluster.Running("rank"));

        var record = Given.Parse($"{{'metadata':{{'annotations':{{'{JobMarkers.SucceededMembers}':'1'}}}}}}");
        cluster.Api.Patch(SteppedCluster.KeyOf(cluster.Pods[0]), record);
        await cluster.SettleAsync();

        Assert.Equal(2, cluster.Running("rank").Count);
    }

    [Theory]
    [InlineData(0, 3)]
    [InlineData(3, 24, Explicit = true, Traits = ["Speed", "Slow"])]
    public Task No_gang_runs_in_part_and_endless_gangs_do_not_thrash(int first, int count) =>
        ForSeedsAsync(first, count, async (backlogs, _) =>
        {
            var random = backlogs.Random;
            var cluster = WithLimits(backlogs.Cluster, "", nodeCount: 5);
            var sizes = new Dictionary<string, int>();
            for (var step = 0; step < 12; step++)
            {
                var app = BacklogCluster.JobOf($"a{step}", $"q{random.Next(3)}", 4 * random.Next(1, 3));
                var choice = random.Next(6);
                if (choice < 3) cluster.AddGang(app, sizes[app.Name] = random.Next(2, 5), isWhole: true);
                else if (choice == 3) cluster.Add(app with { Gpus = 1 }, 3);
                else if (step % 4 == 0) cluster.Lose($"n{random.Next(5)}");
                else if (cluster.Pods.FirstOrDefault(pod => pod.IsBound && pod.IsAlive) is { } one) cluster.Finish(one);
                await AgeAsync(TimeSpan.FromMinutes(random.Next(10)));
            }

            for (var turn = 0; turn < 6; turn++) await AgeAsync(TimeSpan.FromHours(7));
            var victimCount = cluster.VictimCount;
            for (var turn = 0; turn < 6; turn++) await AgeAsync(TimeSpan.FromHours(1));
            Assert.InRange(cluster.VictimCount - victimCount, 0, sizes.Values.Sum());

            async Task AgeAsync(TimeSpan time)
            {
                cluster.Time.Advance(time);
                if (random.Next(4) == 0) cluster.ChangeLeader();
                await cluster.SettleAsync();
                Assert.All(sizes, gang => Assert.Equal(0, cluster.Running(gang.Key).Count % gang.Value));
            }
        });

    private static async Task<SteppedCluster> RunningGangAsync(int nodeCount, int size)
    {
        var cluster = WithLimits(new SteppedCluster(), "", nodeCount);
        cluster.AddGang(Rank, size, isWhole: true);
        await cluster.SettleAsync();
        return cluster;
    }

    private static void SetPhase(SteppedCluster cluster, Pod pod, string phase) =>
        cluster.Api.Patch(SteppedCluster.KeyOf(pod), Given.Parse($"{{'status':{{'phase':'{phase}'}}}}"), "status");
}
