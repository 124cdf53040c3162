using ControlPlane.Harness;

namespace ControlPlane.Conformance.Visitors;

/// <summary>Judges a cluster by what the visitors of its app see in the minute after one fault.</summary>
[Trait("Runs", "Alone")]
public sealed class VisitorDrillTests(VisitedCluster cluster, ITestOutputHelper output) : IClassFixture<VisitedCluster>
{
    private static readonly TimeSpan ClockStep = TimeSpan.FromMinutes(3);

    private readonly VisitorDrill _drill = new(cluster, output);

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task A_followers_peer_port_is_cut() =>
        DrillAsync(new((host, isCut) => host.SetPeerPortAsync(!isCut)) { RollsOut = true });

    [SlowFact]
    public Task A_disk_is_full() => DrillAsync(new(FillDiskAsync) { RollsOut = true });

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task A_followers_host_loses_power() => DrillAsync(new(cluster.SetOffAsync) { StopsNode = true });

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public async Task A_host_loses_power_while_pod_traffic_is_encrypted()
    {
        await cluster.EnsureStartedAsync();
        try
        {
            await SwitchAsync("wireguard", keyCount: 3);
            await DrillAsync(new(cluster.SetOffAsync) { StopsNode = true });
        }
        finally
        {
            await SwitchAsync("none", keyCount: 0);
        }

        async Task SwitchAsync(string encryption, int keyCount)
        {
            await cluster.Kubectl.OkAsync("patch", "-n", "kube-system", "configmap", "controlplane-features", "-p",
                $$"""{"data": {"pod-encryption": "{{encryption}}"} }""");
            await Eventually.BecomesAsync(() => cluster.Kubectl.OkAsync("get", "nodes", "-o", "yaml"),
                nodes => nodes.AsSpan().Count("wireguard-key:") == keyCount);
            foreach (var host in cluster.Hosts)
            {
                var probe = $"/api/v1/nodes/{host.Name}/proxy/metrics/network";
                await Eventually.BecomesAsync(() => cluster.Kubectl.RunAsync("get", "--raw", probe),
                    run => run.ExitCode == 0 && !run.Output.Contains("} 0"));
            }
        }
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task The_leaders_peer_port_is_cut() =>
        DrillAsync(new((host, isCut) => host.SetPeerPortAsync(!isCut)) { IsOnLeader = true, RollsOut = true });

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task A_link_is_cut() => DrillAsync(new((host, isCut) => host.SetLinkAsync(!isCut)) { StopsNode = true });

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task The_leaders_disk_hangs() => DrillAsync(new((host, isHung) => host.SetDiskHungAsync(isHung))
    {
        IsOnLeader = true,
        StopsNode = true,
        RollsOut = true,
        StallsWrites = true,
    });

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task The_leader_is_paused() =>
        DrillAsync(new((host, isPaused) => host.SetServerPausedAsync(isPaused)) { IsOnLeader = true, RollsOut = true });

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task An_agent_is_killed() =>
        DrillAsync(new((host, isKilled) => host.SetAgentKilledAsync(isKilled)) { StopsNode = true });

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task Pods_fill_the_CPU_of_every_host() => DrillAsync(new((_, isBusy) =>
        SetHogsAsync(isBusy, "cpu: 500m", "for i in 1 2 3 4; do busybox yes >/dev/null & done; wait")));

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task Pods_fill_the_memory_of_every_host() => DrillAsync(new((_, isBusy) =>
        SetHogsAsync(isBusy, "memory: 1Gi", "while :; do busybox tail /dev/zero; sleep 1; done")));

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task The_leaders_clock_steps_forward() => DrillAsync(new(StepClock(ClockStep)) { IsOnLeader = true });

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task The_leaders_clock_steps_back() => DrillAsync(new(StepClock(-ClockStep)) { IsOnLeader = true });

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task A_host_is_drained_and_rebooted() => DrillAsync(new(DrainAsync) { StopsNode = true });

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public async Task Production_recovers_from_a_lost_host_as_fast_in_a_full_cluster_as_in_an_empty_one()
    {
        var fault = new Fault(cluster.SetOffAsync) { StopsNode = true };
        var whenEmpty = await DrillAsync(fault);

        // A rollout spreads the replicas only while every host has room.
        await _drill.PrepareAsync();
        Assert.Equal(3, (await cluster.ReplicaNodesAsync()).Distinct().Count());
        await using var batch = await BatchBacklog.StartAsync(cluster);
        var whenFull = await DrillAsync(fault with { Before = batch.UntilFullAsync });

        // A node's silence is detected in rounds, and a pod's readiness is probed once a second.
        var imprecision = TimeSpan.FromSeconds(4);
        Assert.InRange(whenFull, TimeSpan.Zero, whenEmpty + BatchBacklog.GracePeriod + imprecision);
    }

    [SlowFact]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public async Task After_each_host_is_drained_in_turn_the_replicas_spread_again_without_a_failed_request()
    {
        await cluster.EnsureStartedAsync();
        await _drill.PrepareAsync();
        await using var visits = new Visits(cluster.Hosts, cluster.ServiceAddress);
        await VisitorDrill.UntilAllPathsWorkAsync(visits);
        var start = visits.Now;
        foreach (var host in cluster.Hosts)
        {
            await cluster.Kubectl.OkAsync("drain", host.Name, "--ignore-daemonsets");
            await cluster.Kubectl.OkAsync("uncordon", host.Name);
            await cluster.UntilHealthyAsync();
        }

        var drainedAt = visits.Now;
        Assert.DoesNotContain(cluster.Hosts[^1].Name, await cluster.ReplicaNodesAsync());
        await Eventually.BecomesAsync(() => cluster.ReplicaNodesAsync(),
            nodes => nodes.Count == 3 && nodes.Distinct().Count() == 3);
        output.WriteLine($"spread again after {(visits.Now - drainedAt).TotalSeconds:0} s");
        await cluster.Api.UntilAsync("/api/v1/namespaces/default/pods?labelSelector=controlplane.dev/app=shop",
            pods => pods.Count("items") == 3);
        var seen = await visits.BetweenAsync(start, visits.Now);
        _drill.Report(seen, start, out _);
        Assert.DoesNotContain(seen, visit => visit.Failure is not null);
    }

    private static FaultSwitch StepClock(TimeSpan step) => (host, isStepped) =>
    {
        host.SetClock(isStepped ? step : TimeSpan.Zero);
        return Task.CompletedTask;
    };

    private Task<TimeSpan> DrillAsync(Fault fault) => _drill.RunAsync(fault);

    private async Task FillDiskAsync(VisitedHost host, bool isFull)
    {
        await host.SetDiskFullAsync(isFull);
        if (!isFull) return;
        const string ConfigMaps = "/api/v1/namespaces/default/configmaps";

        // The server notices only when its log has used up the space that it has preallocated.
        using var api = cluster.ApiOf(cluster.Hosts.First(other => other != host));
        await Eventually.BecomesAsync(async () =>
        {
            var ballast = $"{{metadata: {{generateName: ballast-}}, data: {{a: {new string('a', 1_000_000)}}}}}";
            for (var count = 0; count < 6; count++) await api.CreateAsync(ConfigMaps, ballast);
            return await cluster.RunAsync("member", "list");
        }, list => list.Contains("disk full"));
        await api.UntilAsync($"/api/v1/nodes/{host.Name}", node => node.Count("spec", "taints") > 0);
    }

    private async Task DrainAsync(VisitedHost host, bool isDrained)
    {
        if (isDrained) await cluster.Kubectl.OkAsync("drain", host.Name, "--ignore-daemonsets");
        await cluster.SetOffAsync(host, isDrained);
        if (isDrained) return;

        // The shared client may still have a connection to the host from before the reboot.
        using var api = cluster.ApiOf(cluster.Hosts.First(other => other != host));
        await api.PatchAsync($"/api/v1/nodes/{host.Name}", "spec: {unschedulable: false}");
    }

    private async Task SetHogsAsync(bool isBusy, string request, string command)
    {
        const string Sets = "/apis/apps/v1/namespaces/default/daemonsets";
        if (!isBusy)
        {
            await cluster.Api.DeleteAsync($"{Sets}/hog");
            await cluster.Api.UntilAsync(
                "/api/v1/namespaces/default/pods?labelSelector=role=hog", pods => pods.Count("items") == 0);
            return;
        }

        await cluster.Api.CreateAsync(Sets, $$"""
            metadata: {name: hog}
            spec:
              selector: {matchLabels: {role: hog} }
              template:
                metadata: {labels: {role: hog} }
                spec:
                  terminationGracePeriodSeconds: 1
                  containers:
                  - name: main
                    image: {{cluster.Image}}
                    command: [sh, -c, "{{command}}"]
                    resources: {requests: { {{request}} } }
            """);
        await cluster.Api.UntilAsync($"{Sets}/hog", set => set.Number("status", "numberReady") == 3);
    }
}
