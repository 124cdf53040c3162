using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using ControlPlane.Benchmarks.Clusters;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Fleets;

/// <summary>
/// Runs three servers and one agent per node, fills the cluster with Deployments and Services, kills the leader, and
/// then restarts all servers at once. Fails if a node is marked unreachable, a pod is replaced, or an agent does not
/// reconnect.
/// </summary>
internal sealed class FleetScenario(ServerGroup servers, Fleet fleet, ApiConnection[] apis, int nodeCount)
{
    // The density and the namespace size of Kubernetes' scalability tests. There is one Deployment per node.
    private const int Replicas = 30, DeploymentsPerNamespace = 100;

    // The number of Deployments that may roll out at the same time.
    private const int RolloutCountMax = 200;

    // An agent's ordinary watches: pods, volumes, NetworkPolicies and the cluster's settings.
    private const int WatchesPerNode = 4;

    private int _deploymentCount;

    private TimeSpan Timeout => TimeSpan.FromSeconds(180 + (nodeCount / 7));

    private IEnumerable<int> Running => Enumerable.Range(0, servers.Count).Where(servers.IsRunning);

    private ApiConnection Api => apis[Running.First()];

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var nodes = Math.Max(20, arguments.Number("nodes", 500));
        var onEtcd = arguments.Has("etcd");
        var grace = arguments.Number("grace", 40);
        var rest = arguments.Number("rest", 20);
        arguments.RejectOthers();
        using var scratch = new Scratch();
        await using var servers = await ServerGroup.StartAsync(
            scratch, 3, onEtcd, "--cluster-cidr", "10.128.0.0/9", "--node-monitor-grace-period", $"{grace}s");
        await using var fleet = new Fleet();
        var apis = Enumerable.Range(0, servers.Count)
            .Select(index => new ApiConnection(servers.Url(index), scratch["seed/pki"], connectSecondsMax: 120));
        var scenario = new FleetScenario(servers, fleet, [.. apis], nodes);
        try
        {
            await scenario.RunAsync(scratch["agents"], TimeSpan.FromSeconds(grace), TimeSpan.FromSeconds(rest));
            Console.WriteLine("passed: no node was marked unreachable, and no pod was replaced");
            return 0;
        }
        catch (Exception failure) when (failure is InvalidOperationException or TimeoutException)
        {
            Console.WriteLine($"failed: {failure.Message}");
            foreach (var index in scenario.Running)
            {
                Console.WriteLine(string.Join("\n  ", [$"s{index}:", .. Lines(servers.Server(index)).TakeLast(10)]));
            }

            return 1;
        }

        static string[] Lines(BinaryProcess process) => process.Output.Split('\n');
    }

    private async Task RunAsync(string directory, TimeSpan grace, TimeSpan rest)
    {
        await MeasureAsync("join", nodeCount, "node", async () =>
        {
            await fleet.StartAsync(servers, directory, nodeCount, Replicas + 3);
            await ConvergeAsync();
        });
        await MeasureAsync("deploy", nodeCount * Replicas, "pod", () => DeployAsync(nodeCount));
        await MeasureAsync("rest", nodeCount * rest.TotalSeconds, "node and second", () => Task.Delay(rest));
        var pods = await PodUidsAsync();
        var leader = await servers.LeaderAsync();
        await servers.KillAsync(leader);
        await RecoverAsync("leader killed", grace);
        await Task.WhenAll(Running.ToList().Select(servers.KillAsync));
        for (var index = 0; index < servers.Count; index++) servers.Start(index);
        await RecoverAsync("all restarted", grace);
        pods.ExceptWith(await PodUidsAsync());
        if (pods.Count > 0) throw new InvalidOperationException($"{pods.Count} pods were deleted");
    }

    private async Task RecoverAsync(string name, TimeSpan grace)
    {
        await MeasureAsync(name, nodeCount, "node", async () =>
        {
            await ConvergeAsync();
            // Shows that the controllers, the scheduler and the watches work again.
            await DeployAsync(_deploymentCount + 1);
        });
        await Task.Delay(grace * 1.1);
        using var lost = await Api.GetAsync("/api/v1/events?fieldSelector=reason%3DNodeNotReady", default);
        if (lost.RootElement.GetProperty("items").GetArrayLength() is > 0 and var count)
        {
            throw new InvalidOperationException($"{name}: {count} NodeNotReady events");
        }
    }

    private async Task MeasureAsync(string name, double count, string unit, Func<Task> run)
    {
        List<BinaryProcess> measured = [.. Running.Select(servers.Server)];
        if (servers.Etcd?.Process is { } etcd) measured.Add(etcd);
        var clock = Stopwatch.StartNew();
        var cpu = Cpu(measured);
        var agents = Cpu(fleet.Processes);
        var memory = Memory();
        await run();
        Console.WriteLine($"{name,-14}{clock.Elapsed.TotalSeconds,4:0} s; per {unit}: servers "
            + $"{(Cpu(measured) - cpu) / count:0.000} ms and {(Memory() - memory) / count / 1024:0.0} KiB, agents "
            + $"{(Cpu(fleet.Processes) - agents) / count:0.000} ms; resident MiB: "
            + string.Join(' ', measured.Select(one => one.ResidentBytes() >> 20))
            + $"; term {(await MetricsAsync(Running.First()))("controlplane_raft_term")}");

        long Memory() => measured.Sum(one => one.ResidentBytes());

        static double Cpu(List<BinaryProcess> all) => all.Sum(one => one.ProcessorTime().TotalMilliseconds);
    }

    private async Task DeployAsync(int total)
    {
        while (_deploymentCount < total)
        {
            var first = _deploymentCount;
            var space = $"team-{_deploymentCount / DeploymentsPerNamespace}";
            _deploymentCount = Math.Min(total, ((first / DeploymentsPerNamespace) + 1) * DeploymentsPerNamespace);
            await WaitAsync(async () => await fleet.ReadAsync() is var state
                && state.Endpoints >= (_deploymentCount - RolloutCountMax) * Replicas ? null : $"{state}");
            if (first % 500 == 0 && first > 0 && first < nodeCount) Console.WriteLine($"  {first} Deployments");
            await CreateAsync("/api/v1/namespaces", $$"""{"metadata":{"name":"{{space}}"} }""");
            await Parallel.ForAsync(first, _deploymentCount, async (number, _) =>
            {
                var name = $"app-{number}";
                var labels = $$"""{"app":"app-{{number}}"}""";
                await CreateAsync($"/api/v1/namespaces/{space}/services", $$"""
                    {"metadata":{"name":"{{name}}"},"spec":{"selector":{{labels}},"ports":[{"port":80}]} }
                    """);
                await CreateAsync($"/apis/apps/v1/namespaces/{space}/deployments", $$"""
                    {"metadata":{"name":"{{name}}"},"spec":{"replicas":{{Replicas}},
                    "selector":{"matchLabels":{{labels}} },"template":{"metadata":{"labels":{{labels}} },
                    "spec":{"containers":[{"name":"c","image":"busybox","command":["sleep","3600"],
                    "resources":{"requests":{{ScaleScenario.RequestsOf(number)}} } }]} } } }
                    """);
            });
        }

        await ConvergeAsync();
    }

    // A write can time out during an election, and may then have succeeded.
    private Task CreateAsync(string path, string json) => WaitAsync(async () =>
        await Api.PostAsync(path, json, default) is not (HttpStatusCode.Created or HttpStatusCode.Conflict) and var code
            ? $"POST {path}: {code}" : null);

    private Task ConvergeAsync() => WaitAsync(async () =>
    {
        var state = await fleet.ReadAsync();
        var pods = _deploymentCount * Replicas;
        var pages = await Task.WhenAll(Running.Select(MetricsAsync));
        var streams = Array.ConvertAll(pages, page => page("controlplane_connected_nodes"));
        var watches = pages.Sum(page => page("controlplane_watchers"));
        return state == new FleetState(pods, nodeCount, nodeCount, pods) && streams.Min() == nodeCount
            && watches >= WatchesPerNode * nodeCount
                ? null : $"{state}, streams {string.Join(' ', streams)}, watches {watches}";
    });

    /// <param name="check">Returns null when done, and otherwise the current state.</param>
    private async Task WaitAsync(Func<Task<string?>> check)
    {
        var clock = Stopwatch.StartNew();
        var reportedAt = TimeSpan.Zero;
        while (true)
        {
            string? state;
            try
            {
                if ((state = await check()) is null) return;
            }
            catch (Exception error) when (error is HttpRequestException or TaskCanceledException)
            {
                state = error.Message;
            }

            if (clock.Elapsed > Timeout) throw new TimeoutException(state);
            if (clock.Elapsed - reportedAt > TimeSpan.FromSeconds(15))
            {
                Console.WriteLine($"  after {(reportedAt = clock.Elapsed).TotalSeconds:0} s: {state}");
            }

            await Task.Delay(500);
        }
    }

    private async Task<Func<string, long>> MetricsAsync(int server)
    {
        using var response = await apis[server].SendAsync(HttpMethod.Get, "/metrics", null, default);
        var page = await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync();
        return name => long.Parse(Regex.Match(page, $@"\n{name} (\d+)").Groups[1].Value, CultureInfo.InvariantCulture);
    }

    private async Task<HashSet<string?>> PodUidsAsync()
    {
        var uids = new HashSet<string?>();
        for (var team = 0; team * DeploymentsPerNamespace < _deploymentCount; team++)
        {
            using var list = await Api.GetAsync($"/api/v1/namespaces/team-{team}/pods", default);
            uids.UnionWith(list.RootElement.GetProperty("items").EnumerateArray()
                .Select(pod => pod.GetProperty("metadata"))
                .Where(one => !one.TryGetProperty("deletionTimestamp", out _))
                .Select(one => one.GetProperty("uid").GetString()));
        }

        return uids;
    }
}
