using System.Globalization;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>
/// Runs one real server with the timeouts of <c>dev</c> and three agents, and kills the agent that has all pods of four
/// Deployments with <c>kill -9</c>. Prints the time until the replacements run, and the part that the controllers and
/// scheduler add to the configured timeouts.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- recovery [--pods 200] [--runs 3]</c>
/// </remarks>
internal static class RecoveryScenario
{
    private const int DeploymentCount = 4;
    private const int GracePeriodSeconds = 8;
    private const int TolerationSeconds = 12;
    private const string PodsPath = "/api/v1/namespaces/default/pods";

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var pods = arguments.Number("pods", 200) / DeploymentCount * DeploymentCount;
        var runs = arguments.Number("runs", 3);
        arguments.RejectOthers();
        for (var run = 0; run < runs; run++) await RunOnceAsync(pods);
        return 0;
    }

    private static async Task RunOnceAsync(int pods)
    {
        using var scratch = new Scratch();
        await using var group = await ServerGroup.StartAsync(
            scratch, 1, onEtcd: null, "--node-monitor-grace-period", $"{GracePeriodSeconds}s",
            "--default-not-ready-toleration-seconds", $"{TolerationSeconds}",
            "--default-unreachable-toleration-seconds", $"{TolerationSeconds}");
        using var connection = new ApiConnection(group.Url(0), scratch["seed/pki"], connectSecondsMax: 30);
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(5));
        var stop = limit.Token;

        // Start with one agent, so that it gets every pod.
        await using var first = await StartAgentAsync("a");
        for (var number = 0; number < DeploymentCount; number++)
        {
            await connection.CreateAsync(
                "/apis/apps/v1/namespaces/default/deployments", Deployment(number, pods / DeploymentCount), stop);
        }

        var revision = await WhenAllRunAsync(connection, pods, stop);
        await using var second = await StartAgentAsync("b");
        await using var third = await StartAgentAsync("c");

        var killed = DateTimeOffset.UtcNow;
        first.KillHard();
        var (bound, running) = await ReplacedAsync(connection, revision, pods, stop);
        var lastHeartbeat = await LastHeartbeatAsync(connection, stop);
        var own = bound.Select(at => (at - lastHeartbeat).TotalSeconds - GracePeriodSeconds - TolerationSeconds)
            .ToList();
        var all = running.Select(at => (at - killed).TotalSeconds);
        Console.WriteLine($"{pods} pods of a killed agent: replacements run {Spread(all)} s after the kill; bound "
            + $"{Spread(own)} s after the configured grace period and toleration (in whole seconds)");

        async Task<BinaryProcess> StartAgentAsync(string name)
        {
            var agent = BinaryProcess.Start(
                scratch.DirectoryPath, "agent", "--kubeconfig", group.KubeConfig(0), "--data", scratch[$"agent-{name}"],
                "--name", name, "--simulated-nodes", "1", "--simulated-capacity", $"cpu=64,memory=256Gi,pods={pods}");
            await agent.WaitForLineAsync("Ready: ");
            return agent;
        }
    }

    private static string Spread(IEnumerable<double> values)
    {
        var sorted = values.Order().ToList();
        return string.Create(CultureInfo.InvariantCulture,
            $"{sorted[sorted.Count / 2]:0.00} (median; {sorted[0]:0.00} to {sorted[^1]:0.00})");
    }

    /// <returns>The revision at which all pods are running.</returns>
    private static async Task<string> WhenAllRunAsync(ApiConnection connection, int pods, CancellationToken stop)
    {
        while (true)
        {
            using var read = await connection.GetAsync(PodsPath + "?fieldSelector=status.phase%3DRunning", stop);
            if (read.RootElement.GetProperty("items").GetArrayLength() == pods)
            {
                return read.RootElement.GetProperty("metadata").GetProperty("resourceVersion").GetString()!;
            }

            await Task.Delay(100, stop);
        }
    }

    /// <summary>Returns the times at which each replacement pod was bound and started running.</summary>
    private static async Task<(ICollection<DateTimeOffset> Bound, ICollection<DateTimeOffset> Running)> ReplacedAsync(
        ApiConnection connection, string revision, int pods, CancellationToken stop)
    {
        var created = new HashSet<string>();
        var bound = new Dictionary<string, DateTimeOffset>();
        var running = new Dictionary<string, DateTimeOffset>();
        await foreach (var change in connection.WatchAsync(PodsPath, revision, stop))
        {
            var now = DateTimeOffset.UtcNow;
            var pod = change.GetProperty("object");
            var name = pod.GetProperty("metadata").GetProperty("name").GetString()!;
            if (change.GetProperty("type").GetString() == "ADDED") created.Add(name);
            if (!created.Contains(name)) continue;
            if (pod.GetProperty("spec").TryGetProperty("nodeName", out _)) bound.TryAdd(name, now);
            if (pod.GetProperty("status").GetProperty("phase").GetString() == "Running") running.TryAdd(name, now);
            if (running.Count == pods) return (bound.Values, running.Values);
        }

        throw new InvalidOperationException($"the watch ended after {running.Count} replacements");
    }

    /// <summary>Returns the time of the killed agent's last Lease renewal.</summary>
    private static async Task<DateTimeOffset> LastHeartbeatAsync(ApiConnection connection, CancellationToken stop)
    {
        using var lease = await connection.GetAsync(
            "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/a-00000", stop);
        return lease.RootElement.GetProperty("spec").GetProperty("renewTime").GetDateTimeOffset();
    }

    private static string Deployment(int number, int replicas) => $$$$$"""
        {"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"d{{{{{number}}}}}"},
        "spec":{"replicas":{{{{{replicas}}}}},"selector":{"matchLabels":{"app":"d{{{{{number}}}}}"}},
        "template":{"metadata":{"labels":{"app":"d{{{{{number}}}}}"}},
        "spec":{"containers":[{"name":"c","image":"any","resources":{"requests":{"cpu":"100m","memory":"64Mi"}}}]}}}}
        """;
}
