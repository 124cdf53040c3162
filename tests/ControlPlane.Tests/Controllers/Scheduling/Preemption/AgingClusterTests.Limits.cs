using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Api.Kinds.Queues;

namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

// Pods with time limits, and what the queues' statuses show of the pool.
public sealed partial class AgingClusterTests
{
    [Theory(Explicit = true)]
    [Trait("Speed", "Slow")]
    [InlineData(0, 4)]
    public async Task Backfill_delays_no_holder_beyond_its_published_start_through_elections(int first, int count)
    {
        for (var number = first; number < first + count; number++)
        {
            using var workload = new BatchWorkload((int)PropertyTest.Seed + number, RunTimes.Estimated, 1, 1, 1)
            {
                StepsPerElection = 7,
                Overruns = true,
            };

            await workload.RunAsync(TimeSpan.FromDays(2));

            Assert.Contains(workload.Jobs, job => job is { Promise: not null, End: not null });
            Assert.Equal(0, workload.Lost);
        }
    }

    [Theory]
    [InlineData(0, 2)]
    [InlineData(2, 10, Explicit = true, Traits = ["Speed", "Slow"])]
    public Task With_limits_a_gang_starts_within_one_maximum_per_queue_and_one_more(int first, int count) =>
        ForSeedsAsync(first, count, async (backlogs, number) =>
        {
            var cluster = WithLimits(backlogs.Cluster, "'runTime':{'max':'1h'}", nodeCount: 4);
            backlogs.StepsPerElection = 10;
            backlogs.Add(new(BacklogCluster.JobOf("gangs", "q0", NodeGpus), 2 * HalfHour, 2 + (number % 2)));
            backlogs.Add(new(BacklogCluster.JobOf("pods", "q1", number % 3 == 0 ? 2 : NodeGpus), 2 * HalfHour));
            await backlogs.RunAsync(HalfHour * backlogs.Random.Next(2, 8));

            cluster.AddGang(BacklogCluster.JobOf("large", "q2", NodeGpus), backlogs.Random.Next(2, 5));

            Assert.True(await backlogs.RunAsync(TimeSpan.FromHours(4), until: "large"));
        });

    [Fact]
    public async Task A_reservation_takes_the_nodes_that_are_free_first_and_lends_them_until_then()
    {
        using var cluster = WithLimits(new SteppedCluster(), "", nodeCount: 3);
        cluster.Add(Limited("late", "q0", gpus: 5, seconds: 9000), node: "n0");
        cluster.Add(Limited("early", "q0", gpus: 7, seconds: 7200), node: "n1");
        cluster.AddGang(Limited("large", "q0", NodeGpus, seconds: 60), 2);
        await cluster.StepAsync();
        cluster.Time.Advance(TimeSpan.FromHours(1));

        cluster.Add(Limited("long", "q0", gpus: 4, seconds: 3601));
        cluster.Add(Limited("short", "q0", gpus: 4, seconds: 3600));
        await cluster.StepAsync();

        Assert.Equal((0, 1), (cluster.Running("long").Count, cluster.Running("short").Count));
        Assert.Equal("2026-01-01T02:00:35Z", StatusOf(cluster, "q0", "reservation", "startsBy"));
        Assert.Equal("16", StatusOf(cluster, "q0", "reservation", "requested", "nvidia.com/gpu"));
        Assert.Equal("5", StatusOf(cluster, "q0", "reservation", "collected", "nvidia.com/gpu"));
        Assert.Equal("24", StatusOf(cluster, "default", "pool", "total", "nvidia.com/gpu"));
        Assert.Equal("3", StatusOf(cluster, "default", "pool", "free", "nvidia.com/gpu"));
        Assert.Equal("8", StatusOf(cluster, "default", "pool", "largestNode", "nvidia.com/gpu"));
    }

    [Theory]
    [InlineData(60)]
    [InlineData(1_000_000)]
    public async Task A_reservation_stalls_behind_a_limit_that_is_overrun_or_far_away(int seconds)
    {
        using var cluster = WithLimits(new SteppedCluster(), "", nodeCount: 2);
        cluster.Add(Limited("stuck", "q0", gpus: 1, seconds), node: "n0");
        cluster.AddGang(Limited("large", "q1", NodeGpus, seconds: 60), 2);
        await cluster.StepAsync();
        cluster.State.Usage.HalfLife = TimeSpan.FromDays(365);
        cluster.Add(BacklogCluster.JobOf("other", "q2", gpus: 1));
        cluster.Add(BacklogCluster.JobOf("huge", "q2", NodeGpus + 1));
        await cluster.StepAsync();
        Assert.Contains("is reserved for queue \"q1\".", SteppedCluster.MessageOf(cluster.Pending("other")[0]));
        Assert.Contains("fits no node, even an empty one", SteppedCluster.MessageOf(cluster.Pending("huge")[0]));

        cluster.Time.Advance(TimeSpan.FromMinutes(5));
        await cluster.StepAsync();

        Assert.Single(cluster.Running("other"));
    }

    [Theory]
    [InlineData("'max':'1h'", "", false, null)]
    [InlineData("'default':'1h'", "", false, "1")]
    [InlineData("'max':'1h'", "", true, "1")]
    [InlineData("'max':'1h'", "'tier':'production'", false, "1")]
    [InlineData("'max':'1h'", "'guarantee':{'nvidia.com/gpu':'1'}", false, "1")]
    public async Task Only_a_maximum_protects_a_pod_and_only_from_the_share_of_other_jobs(
        string runTime, string rival, bool isService, string? preempted)
    {
        using var cluster = WithLimits(new SteppedCluster(), $"'runTime':{{{runTime}}}", nodeCount: 1);
        cluster.AddQueue("rival", rival);
        cluster.Add(Limited("sweep", "q0", gpus: 1, seconds: 600), NodeGpus, "n0");

        cluster.Add(isService ? new("new", "rival", Gpus: 1) : BacklogCluster.JobOf("new", "rival", gpus: 1));
        await cluster.SettleAsync();

        cluster.WriteQueueStatuses();
        cluster.ChangeLeader();
        await cluster.StepAsync();
        Assert.Equal(preempted, StatusOf(cluster, "q0", "preemptedPods"));
    }

    [Theory]
    [InlineData("'restartPolicy':'Never'", false, 600L, 30)]
    [InlineData("'restartPolicy':'Never'", true, 1200L, 30)]
    [InlineData("'restartPolicy':'Never','activeDeadlineSeconds':900", true, 900L, 30)]
    [InlineData("'restartPolicy':'OnFailure','activeDeadlineSeconds':9000", false, 3600L, 30)]
    [InlineData("'restartPolicy':'Never','terminationGracePeriodSeconds':9000", false, 600L, 600)]
    [InlineData("'terminationGracePeriodSeconds':9000", false, null, 9000)]
    public void A_pod_gets_its_own_or_its_jobs_deadline_or_the_default_up_to_every_maximum(
        string spec, bool isOfJob, long? deadline, long grace)
    {
        using var cluster = WithLimits(new SteppedCluster(), "'runTime':{'max':'1h'}", nodeCount: 0);
        cluster.AddQueue("team", "'parent':'q0','runTime':{'default':'10m','max':'2d'}");
        cluster.Api.Create(Job.Resource, Given.Parse("{'metadata':{'name':'job','namespace':'team'},'spec':{"
            + $"'activeDeadlineSeconds':1200,'template':{{'spec':{Given.Requesting("1", "'restartPolicy':'Never'")}"
            + "}}}"));

        cluster.Add(new("job", "team") { More = spec, IsOwned = isOfJob, OwnerKind = "Job" });

        Assert.Equal(deadline, cluster.Pods[0].Spec.ActiveDeadlineSeconds);
        Assert.Equal(grace, cluster.Pods[0].Spec.TerminationGracePeriodSeconds);
    }

    [Fact]
    public async Task A_job_whose_deadline_exceeds_the_maximum_draws_a_warning()
    {
        using var cluster = WithLimits(new SteppedCluster(), "'runTime':{'max':'1h'}", nodeCount: 0);
        var pod = Given.Requesting("1", "'restartPolicy':'Never','activeDeadlineSeconds':9000");

        var warnings = await cluster.Api.WarningsOfAsync(
            Job.Resource, Given.Parse($"{{'metadata':{{'name':'job'}},'spec':{{'template':{{'spec':{pod}}}}}}}"));

        Assert.StartsWith("spec.template.spec.activeDeadlineSeconds: a pod gets 3600", Assert.Single(warnings));
    }

    [Theory]
    [InlineData("'max':'soon'", "spec.runTime.max: Invalid value: \"soon\": must be a duration")]
    [InlineData("'default':'0s'", "from 1s to 365d")]
    [InlineData("'default':'2h','max':'1h'", "must be at most max, which is 1h")]
    public void An_invalid_run_time_is_rejected(string runTime, string error)
    {
        using var cluster = new SteppedCluster();
        var rejection = Assert.Throws<ApiException>(() => cluster.AddQueue("q", $"'runTime':{{{runTime}}}"));
        Assert.Contains(error, rejection.Message);
    }

    private static SteppedCluster WithLimits(SteppedCluster cluster, string queueSpec, int nodeCount)
    {
        cluster.Api.Create(Queue.Resource, Given.Parse($"{{'metadata':{{'name':'default'}},'spec':{{{queueSpec}}}}}"));
        for (var queue = 0; queue < 3; queue++) cluster.AddQueue($"q{queue}", queueSpec);
        for (var node = 0; node < nodeCount; node++) cluster.AddNode($"n{node}", cpu: 32, gpus: NodeGpus);
        return cluster;
    }

    private static App Limited(string name, string queue, int gpus, int seconds) =>
        new(name, queue, Gpus: gpus) { More = $"'restartPolicy':'Never','activeDeadlineSeconds':{seconds}" };

    private static string? StatusOf(SteppedCluster cluster, string queue, params string[] path)
    {
        cluster.WriteQueueStatuses();
        return cluster.Api.Find(new(Queue.Resource, null, queue))!.ToDocument().At(["status", .. path])?.ToString();
    }
}
