using System.Diagnostics;
using ControlPlane.Api.Documents;
using ControlPlane.Harness;

namespace ControlPlane.Conformance.Visitors;

/// <summary>Judges a cluster by what the visitors of its app see in the minute after one fault.</summary>
[Trait("Runs", "Alone")]
public sealed class VisitorDrillTests(VisitedCluster cluster, ITestOutputHelper output) : IClassFixture<VisitedCluster>
{
    private const int Budget = 900;
    private const double BadPartMax = 0.01;

    // Longer than the nodes' grace period, which is 40 s.
    private static readonly TimeSpan FaultDuration = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan ServiceOutageMax = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan ClockStep = TimeSpan.FromMinutes(3);

    private delegate Task Switch(VisitedHost host, bool isFaulty);

    [SlowFact(Budget)]
    public async Task The_leaders_host_loses_power()
    {
        await cluster.EnsureStartedAsync();
        await PrepareAsync();
        await cluster.RunAsync("notify", "set", cluster.Inbox.Url);
        var leader = await cluster.LeaderAsync();
        await DrillAsync(new(PowerAsync) { IsOnLeader = true, StopsNode = true });

        // The next leader has told the administrator.
        Assert.Contains($"Down: server/{leader.Name} is unreachable", cluster.Inbox.Text);
    }

    [SlowFact(Budget)]
    public Task A_followers_peer_port_is_cut() =>
        DrillAsync(new((host, isCut) => host.SetPeerPortAsync(!isCut)) { RollsOut = true });

    [SlowFact(Budget)]
    public Task A_disk_is_full() => DrillAsync(new(FillDiskAsync) { RollsOut = true });

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task A_followers_host_loses_power() => DrillAsync(new(PowerAsync) { StopsNode = true });

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public async Task A_host_loses_power_while_pod_traffic_is_encrypted()
    {
        await cluster.EnsureStartedAsync();
        try
        {
            await SwitchAsync("wireguard", keyCount: 3);
            await DrillAsync(new(PowerAsync) { StopsNode = true });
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
                nodes => nodes.AsSpan().Count("wireguard-key:") == keyCount, FaultDuration);
            foreach (var host in cluster.Hosts)
            {
                var probe = $"/api/v1/nodes/{host.Name}/proxy/metrics/network";
                await Eventually.BecomesAsync(() => cluster.Kubectl.RunAsync("get", "--raw", probe),
                    run => run.ExitCode == 0 && !run.Output.Contains("} 0"), FaultDuration);
            }
        }
    }

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task The_leaders_peer_port_is_cut() =>
        DrillAsync(new((host, isCut) => host.SetPeerPortAsync(!isCut)) { IsOnLeader = true, RollsOut = true });

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task A_link_is_cut() => DrillAsync(new((host, isCut) => host.SetLinkAsync(!isCut)) { StopsNode = true });

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task The_leaders_disk_hangs() => DrillAsync(
        new((host, isHung) => host.SetDiskHungAsync(isHung)) { IsOnLeader = true, StopsNode = true, RollsOut = true });

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task The_leader_is_paused() =>
        DrillAsync(new((host, isPaused) => host.SetServerPausedAsync(isPaused)) { IsOnLeader = true, RollsOut = true });

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task An_agent_is_killed() =>
        DrillAsync(new((host, isKilled) => host.SetAgentKilledAsync(isKilled)) { StopsNode = true });

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task Pods_fill_the_CPU_of_every_host() => DrillAsync(new((_, isBusy) =>
        SetHogsAsync(isBusy, "cpu: 500m", "for i in 1 2 3 4; do busybox yes >/dev/null & done; wait")));

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task Pods_fill_the_memory_of_every_host() => DrillAsync(new((_, isBusy) =>
        SetHogsAsync(isBusy, "memory: 1Gi", "while :; do busybox tail /dev/zero; sleep 1; done")));

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task The_leaders_clock_steps_forward() => DrillAsync(new(StepClock(ClockStep)) { IsOnLeader = true });

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task The_leaders_clock_steps_back() => DrillAsync(new(StepClock(-ClockStep)) { IsOnLeader = true });

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public Task A_host_is_drained_and_rebooted() => DrillAsync(new(DrainAsync) { StopsNode = true });

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public async Task Production_recovers_from_a_lost_host_as_fast_in_a_full_cluster_as_in_an_empty_one()
    {
        var fault = new Fault(PowerAsync) { StopsNode = true };
        var whenEmpty = await DrillAsync(fault);
        await using var batch = await BatchBacklog.StartAsync(cluster);
        var whenFull = await DrillAsync(fault with { Before = batch.UntilFullAsync });

        // A node's silence is detected in rounds, and a pod's readiness is probed once a second.
        var imprecision = TimeSpan.FromSeconds(4);
        Assert.InRange(whenFull, TimeSpan.Zero, whenEmpty + BatchBacklog.GracePeriod + imprecision);
    }

    [SlowFact(Budget)]
    [Trait("Suite", "Long")]
    [Trait("Part", "visitors")]
    public async Task After_each_host_is_drained_in_turn_the_replicas_spread_again_without_a_failed_request()
    {
        await cluster.EnsureStartedAsync();
        await PrepareAsync();
        await using var visits = new Visits(cluster.Hosts, cluster.ServiceAddress);
        await UntilAllPathsWorkAsync(visits);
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
            nodes => nodes.Count == 3 && nodes.Distinct().Count() == 3, TimeSpan.FromMinutes(5));
        output.WriteLine($"spread again after {(visits.Now - drainedAt).TotalSeconds:0} s");
        await cluster.Api.UntilAsync("/api/v1/namespaces/default/pods?labelSelector=controlplane.dev/app=shop",
            pods => pods.Count("items") == 3);
        var seen = await visits.BetweenAsync(start, visits.Now);
        Report(seen, start, out _);
        Assert.DoesNotContain(seen, visit => visit.Failure is not null);
    }

    // This also opens the proxies' connections to all replicas.
    private static async Task UntilAllPathsWorkAsync(Visits visits) =>
        await Eventually.BecomesAsync(() => visits.BetweenAsync(visits.Now, visits.Now + TimeSpan.FromSeconds(1)),
            sample => sample.Count > 0 && sample.TrueForAll(visit => visit.Failure is null), JsonCluster.Timeout);

    private static Switch StepClock(TimeSpan step) => (host, isStepped) =>
    {
        host.SetClock(isStepped ? step : TimeSpan.Zero);
        return Task.CompletedTask;
    };

    private Task PowerAsync(VisitedHost host, bool isOff) => isOff ? host.CutPowerAsync() : cluster.BootAsync(host);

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
        }, list => list.Contains("disk full"), JsonCluster.Timeout);
        await api.UntilAsync($"/api/v1/nodes/{host.Name}", node => node.Count("spec", "taints") > 0);
    }

    private async Task DrainAsync(VisitedHost host, bool isDrained)
    {
        if (isDrained) await cluster.Kubectl.OkAsync("drain", host.Name, "--ignore-daemonsets");
        await PowerAsync(host, isDrained);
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

    /// <returns>The time until the other hosts had three ready replicas, if the fault stops a node.</returns>
    private async Task<TimeSpan> DrillAsync(Fault fault)
    {
        await cluster.EnsureStartedAsync();
        var logStarts = cluster.Hosts.ConvertAll(host => host.Output.Length);
        try
        {
            await PrepareAsync();
            if (fault.Before is not null) await fault.Before();
            var leader = await cluster.LeaderAsync();
            return await JudgeAsync(fault, fault.IsOnLeader ? leader : cluster.Hosts.First(host => host != leader));
        }
        catch
        {
            foreach (var (host, start) in cluster.Hosts.Zip(logStarts))
            {
                output.WriteLine($"{host.Name}:\n{host.Output[start..]}");
            }

            throw;
        }
    }

    // After a fault, two replicas share a host for minutes, or for hours if the other has failed twice.
    private async Task PrepareAsync()
    {
        await cluster.UntilHealthyAsync();
        if ((await cluster.ReplicaNodesAsync()).Distinct().Count() < 3) await cluster.RollOutAsync();
    }

    private async Task<TimeSpan> JudgeAsync(Fault fault, VisitedHost victim)
    {
        var healthy = cluster.Hosts.ConvertAll(host => host.Name);
        if (fault.StopsNode) healthy.Remove(victim.Name);
        var nodesBefore = await cluster.NodeStatesAsync();
        await using var visits = new Visits(cluster.Hosts, cluster.ServiceAddress);
        await UntilAllPathsWorkAsync(visits);

        var start = visits.Now;
        List<Visit> seen;
        bool wasRolledOut;
        var rollout = Task.CompletedTask;
        var replaced = Task.FromResult(TimeSpan.Zero);
        try
        {
            await fault.Set(victim, true);
            if (fault.RollsOut) rollout = cluster.RollOutAsync();
            else if (fault.StopsNode) replaced = TimeReplacementAsync(victim);
            seen = await visits.BetweenAsync(start, start + FaultDuration);
            wasRolledOut = rollout.IsCompleted;
        }
        finally
        {
            await fault.Set(victim, false);
        }

        var badPart = Report(seen, start, out var serviceOutage);
        await rollout;
        await cluster.UntilHealthyAsync();
        var nodesAfter = await cluster.NodeStatesAsync();
        var replicaNodes = await cluster.ReplicaNodesAsync();
        var replacedAfter = await replaced;
        if (replacedAfter > TimeSpan.Zero) output.WriteLine($"replaced after {replacedAfter.TotalSeconds:0.0} s");
        Assert.Multiple(
            () => Assert.InRange(badPart, 0, BadPartMax),
            () => Assert.InRange(serviceOutage, TimeSpan.Zero, ServiceOutageMax),
            () => Assert.Equal(healthy.Select(name => nodesBefore[name]), healthy.Select(name => nodesAfter[name])),
            () => Assert.InRange(replicaNodes.Distinct().Count(), 2, 3),
            () => Assert.True(wasRolledOut || fault.StopsNode, "the rollout ended only after the fault"));
        return replacedAfter;
    }

    private async Task<TimeSpan> TimeReplacementAsync(VisitedHost victim)
    {
        var clock = Stopwatch.StartNew();
        using var api = cluster.ApiOf(cluster.Hosts.First(host => host != victim));
        await Eventually.BecomesAsync(() => cluster.ReplicaNodesAsync(api),
            nodes => nodes.Count(node => node != victim.Name) == 3, JsonCluster.Timeout);
        return clock.Elapsed;
    }

    /// <summary>Prints the result, and returns the bad part of the requests through the ingress.</summary>
    /// <param name="serviceOutage">The time from the first bad call to the Service until the last.</param>
    private double Report(List<Visit> seen, TimeSpan start, out TimeSpan serviceOutage)
    {
        var requests = seen.FindAll(visit => visit.IsThroughIngress);
        var badCount = requests.Count(visit => visit.Failure is not null);
        var badCalls = seen.FindAll(visit => !visit.IsThroughIngress && visit.Failure is not null);
        serviceOutage = badCalls.Count == 0 ? TimeSpan.Zero : badCalls[^1].At - badCalls[0].At;
        output.WriteLine($"ingress: {badCount} of {requests.Count} bad; "
            + $"Service: {badCalls.Count} bad, within {serviceOutage.TotalSeconds:0.0} s");
        foreach (var group in seen.Where(visit => visit.Failure is not null)
            .GroupBy(visit => (visit.Host, Path: visit.IsThroughIngress ? "ingress" : "Service", visit.Failure)))
        {
            var seconds = group.Select(visit => (int)(visit.At - start).TotalSeconds).Distinct();
            output.WriteLine($"  {group.Key}: {group.Count()} in the seconds {string.Join(' ', seconds)}");
        }

        return (double)badCount / requests.Count;
    }

    /// <param name="Set">Starts or ends the fault on a host.</param>
    private sealed record Fault(Switch Set)
    {
        public bool IsOnLeader { get; init; }

        /// <summary>Whether that host's node may become <c>Unknown</c>, and may hold up a rollout.</summary>
        public bool StopsNode { get; init; }

        /// <summary>Whether the app gets a new release during the fault.</summary>
        public bool RollsOut { get; init; }

        /// <summary>A further condition to wait for before the fault.</summary>
        public Func<Task>? Before { get; init; }
    }
}
