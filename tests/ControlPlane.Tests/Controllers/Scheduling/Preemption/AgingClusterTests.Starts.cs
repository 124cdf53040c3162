namespace ControlPlane.Tests.Controllers.Scheduling.Preemption;

// A reservation leads to a start, and takes no service down.
public sealed partial class AgingClusterTests
{
    [Theory]
    [InlineData(0, 1, 0)]
    [InlineData(1, 5, 0, Explicit = true, Traits = ["Speed", "Slow"])]
    [InlineData(0, 6, 20, Explicit = true, Traits = ["Speed", "Slow"])]
    public Task A_gang_starts_although_its_queue_has_a_guarantee_and_a_backlog(
        int first, int count, int stepsPerElection) =>
        ForSeedsAsync(first, count, async (backlogs, number) =>
        {
            backlogs.StepsPerElection = stepsPerElection;
            var cluster = backlogs.Cluster;
            var duration = TimeSpan.FromMinutes(2);
            for (var node = 0; node < 6; node++) cluster.AddNode($"n{node}", cpu: 64, gpus: NodeGpus);
            cluster.AddQueue("vision", $"'weight':{2 + (number / 3)}");
            cluster.AddQueue("speech", $"'guarantee':{{'nvidia.com/gpu':'{8 + (4 * (number % 3))}'}}");
            cluster.AddQueue("analytics", "'limit':{'nvidia.com/gpu':'4'}");
            cluster.Add(BacklogCluster.JobOf("etl", "analytics", gpus: 0) with { Cpu = 8 }, 14);
            backlogs.Add(new(BacklogCluster.JobOf("vision", "vision", gpus: 1), duration));
            backlogs.Add(new(BacklogCluster.JobOf("speech", "speech", gpus: 2), duration));
            backlogs.Add(new(BacklogCluster.JobOf("analytics", "analytics", gpus: 1), duration));
            await backlogs.RunAsync(duration);
            var victimsBefore = cluster.VictimCount;

            cluster.AddGang(BacklogCluster.JobOf("large", "speech", NodeGpus), 4);

            // Unless it is its queue's turn, the gang reserves only once the older pods of its queue have started.
            var hasStarted = await backlogs.RunAsync(TimeSpan.FromMinutes(15), until: "large");
            var victimCount = cluster.VictimCount - victimsBefore;
            Assert.True(hasStarted && victimCount <= 8, $"started: {hasStarted}, victims: {victimCount}");
            await backlogs.RunAsync(duration);
            Assert.Equal(4, cluster.Running("large").Count);
        });

    [Theory]
    [InlineData("DaemonSet", 1)]
    [InlineData("replacement", 1)]
    [InlineData("update", 1)]
    [InlineData("drain", 1)]
    [InlineData("scale-up", 0)]
    [InlineData("new service", 0)]
    public async Task Reserved_capacity_is_open_to_the_pods_that_keep_a_service_running(string arrival, int started)
    {
        using var cluster = new SteppedCluster();
        cluster.AddQueue("q0");
        cluster.AddNode("n0", cpu: 4);
        cluster.AddNode("n1", cpu: 4);
        if (arrival == "drain") cluster.AddNode("old", cpu: 1, spec: "{'unschedulable':true}");
        var web = new App("web-v1", "q0") { IsOwned = true };
        cluster.Add(web, node: arrival == "drain" ? "old" : "n0");
        cluster.Add(BacklogCluster.JobOf("job", "q0", gpus: 0), node: "n0");
        cluster.AddGang(BacklogCluster.JobOf("large", "q0", gpus: 0) with { Cpu = 4 }, 2);
        await cluster.StepAsync();
        Assert.Equal(2, cluster.State.Reserving.Count);

        if (arrival == "replacement") cluster.Remove(cluster.Running(web.Name)[0]);
        var next = arrival switch
        {
            "DaemonSet" => web with { Name = "logs", OwnerKind = "DaemonSet" },
            "update" => web with { Name = "web-v2" },
            "new service" => web with { Name = "shop-v1" },
            _ => web,
        };
        cluster.Add(next);
        await cluster.SettleAsync();

        Assert.Equal((1 - started, 0), (cluster.Pending(next.Name).Count, cluster.VictimCount));
    }

    [Fact]
    public Task A_stream_of_rollouts_does_not_starve_the_holder() => ForSeedsAsync(0, 3, async (backlogs, _) =>
    {
        var cluster = backlogs.Cluster;
        cluster.AddQueue("q0");
        for (var node = 0; node < 3; node++) cluster.AddNode($"n{node}", cpu: 32, gpus: NodeGpus);
        var web = new App("web-v0", "q0", Gpus: 1) { IsOwned = true };
        cluster.Add(web, node: "n2");
        backlogs.Add(new(BacklogCluster.JobOf("small", "q0", gpus: 1), TimeSpan.FromMinutes(4)));
        await backlogs.RunAsync(TimeSpan.FromMinutes(4));
        cluster.AddGang(BacklogCluster.JobOf("large", "q0", NodeGpus), 2);

        var version = 1;
        cluster.Add(web with { Name = "web-v1" });
        for (var step = 0; !await backlogs.RunAsync(TimeSpan.FromSeconds(20), until: "large"); step++)
        {
            Assert.True(step < 60, "The gang has not started within 20 minutes.");
            if (cluster.Running($"web-v{version}").Count == 0) continue;
            cluster.Running($"web-v{version - 1}").ForEach(cluster.Remove);
            await backlogs.RunAsync(TimeSpan.Zero);
            cluster.Add(web with { Name = $"web-v{++version}" });
        }

        Assert.InRange(version, 3, int.MaxValue);
    });
}
