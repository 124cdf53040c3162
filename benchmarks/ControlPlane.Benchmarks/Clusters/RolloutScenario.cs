using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>
/// Rolls out a new template for a Deployment on one real server with simulated nodes. Prints the duration, the server's
/// CPU time and the number of writes per kind.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- rollout [--replicas 1000] [--nodes 100]</c>
/// </remarks>
internal static class RolloutScenario
{
    private const string DeploymentsPath = "/apis/apps/v1/namespaces/default/deployments";
    private const string SetsPath = "/apis/apps/v1/namespaces/default/replicasets";
    private const string PodsPath = "/api/v1/namespaces/default/pods";
    private const string EventsPath = "/api/v1/namespaces/default/events";

    private const string ByAgents = " (agent)";

    // Events are written asynchronously, so wait this long for the last ones.
    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(5);

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var replicas = arguments.Number("replicas", 1000);
        var nodes = arguments.Number("nodes", 100);
        arguments.RejectOthers();
        using var scratch = new Scratch();
        await using var group = await ServerGroup.StartAsync(scratch, 1);
        using var connection = new ApiConnection(group.Url(0), scratch["seed/pki"], connectSecondsMax: 30);
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(15));
        group.StartAgent(0, "--simulated-nodes", $"{nodes}");
        while (await connection.CountAsync("/api/v1/nodes", limit.Token) < nodes) await Task.Delay(100, limit.Token);

        var clock = Stopwatch.StartNew();
        await connection.CreateAsync(DeploymentsPath, Deployment(replicas), limit.Token);
        await WhenCompleteAsync(connection, replicas, limit.Token);
        Console.WriteLine($"first pods                 {replicas} available after {clock.Elapsed.TotalSeconds:0.0} s");

        var writes = new ConcurrentDictionary<string, int>();
        var lastWrite = Stopwatch.StartNew();
        while (lastWrite.Elapsed < QuietPeriod) await Task.Delay(100, limit.Token);
        using var watching = CancellationTokenSource.CreateLinkedTokenSource(limit.Token);
        var watches = new List<Task>();
        foreach (var path in (string[])[DeploymentsPath, SetsPath, PodsPath, EventsPath])
        {
            watches.Add(CountAsync(await RevisionAsync(connection, path, limit.Token), path));
        }

        var cpuBefore = group.Server(0).ProcessorTime();
        clock.Restart();
        await connection.PatchAsync(
            DeploymentsPath + "/web",
            """{"spec":{"template":{"metadata":{"annotations":{"version":"2"}}}}}""", limit.Token);
        await WhenCompleteAsync(connection, replicas, limit.Token);
        var seconds = clock.Elapsed.TotalSeconds;
        var cpu = group.Server(0).ProcessorTime() - cpuBefore;
        while (lastWrite.Elapsed < QuietPeriod) await Task.Delay(100, limit.Token);
        await watching.CancelAsync();
        await Task.WhenAll(watches);

        Console.WriteLine($"new template               {replicas} pods replaced in {seconds:0.0} s "
            + $"({replicas / seconds:0} pods/s), server CPU {cpu.TotalSeconds:0.0} s "
            + $"({cpu.TotalMilliseconds / replicas:0.0} ms a pod, everything included)");
        foreach (var (what, count) in writes.OrderBy(write => write.Key, StringComparer.Ordinal))
        {
            Console.WriteLine($"  {what,-24} {count,6}   {(double)count / replicas:0.000} a pod");
        }

        // Exclude the patch above.
        var all = writes.Values.Sum() - 1;
        var ofAgents = writes.Where(write => write.Key.EndsWith(ByAgents)).Sum(write => write.Value);
        Console.WriteLine($"writes                     {(double)all / replicas:0.00} a replaced pod, of which "
            + $"{(double)(all - ofAgents) / replicas:0.00} by controllers and the scheduler");
        return 0;

        async Task CountAsync(string revision, string path)
        {
            try
            {
                await foreach (var change in connection.WatchAsync(path, revision, watching.Token))
                {
                    writes.AddOrUpdate(Describe(change), 1, (_, count) => count + 1);
                    lastWrite.Restart();
                }
            }
            catch (OperationCanceledException) when (!limit.IsCancellationRequested)
            {
                return;
            }

            throw new InvalidOperationException($"the watch of {path} ended");
        }
    }

    /// <summary>Classifies a write for the table. Pod status updates and final deletions are the agent's.</summary>
    private static string Describe(JsonElement change)
    {
        var type = change.GetProperty("type").GetString();
        var written = change.GetProperty("object");
        var kind = written.GetProperty("kind").GetString();
        if (kind is not "Pod") return $"{kind} {type}";
        var status = written.GetProperty("status");
        var hasRun = status.TryGetProperty("startTime", out _);
        var isOver = status.GetProperty("phase").GetString() is "Succeeded" or "Failed";
        var isDeleting = written.GetProperty("metadata").TryGetProperty("deletionTimestamp", out _);
        return type switch
        {
            "ADDED" => "Pod created",
            "DELETED" => "Pod removed" + ByAgents,
            _ when isDeleting && !isOver => "Pod terminating",
            _ when !hasRun => "Pod bound",
            _ => "Pod status" + ByAgents,
        };
    }

    private static async Task WhenCompleteAsync(ApiConnection connection, int replicas, CancellationToken stop)
    {
        while (true)
        {
            using var read = await connection.GetAsync(DeploymentsPath + "/web", stop);
            var status = read.RootElement.GetProperty("status");
            var generation = read.RootElement.GetProperty("metadata").GetProperty("generation").GetInt64();
            if (Count("observedGeneration") == generation && Count("updatedReplicas") == replicas
                && Count("replicas") == replicas && Count("availableReplicas") == replicas)
            {
                return;
            }

            await Task.Delay(50, stop);

            long Count(string field) => status.TryGetProperty(field, out var value) ? value.GetInt64() : 0;
        }
    }

    private static async Task<string> RevisionAsync(ApiConnection connection, string path, CancellationToken stop)
    {
        using var page = await connection.GetAsync(path + "?limit=1", stop);
        return page.RootElement.GetProperty("metadata").GetProperty("resourceVersion").GetString()!;
    }

    private static string Deployment(int replicas) => $$$$$"""
        {"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web"},"spec":{"replicas":{{{{{replicas}}}}},
        "selector":{"matchLabels":{"app":"web"}},"template":{"metadata":{"labels":{"app":"web"}},"spec":{"containers":[
        {"name":"c","image":"any","resources":{"requests":{"cpu":"100m","memory":"64Mi"}}}]}}}}
        """;
}
