using System.Diagnostics;
using System.Globalization;
using System.Net;
using ControlPlane.Benchmarks.Loads;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>
/// Runs real servers and one agent that simulates many nodes, creates pods over HTTPS and waits until all are bound.
/// Prints the pods bound per second, the create-to-bind latency, and the CPU time and memory of the servers and the
/// agent.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- scale [--nodes 10000] [--pods 30000]
/// [--connections 16] [--members 1] [--warm 0] [--rest 0] [--placement free|apart]</c>
/// </remarks>
internal static class ScaleScenario
{
    private const string PodsPath = "/api/v1/namespaces/default/pods";
    private const int ProgressPods = 100_000;
    private const int AppPods = 4_000;

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var nodes = arguments.Number("nodes", 10_000);
        var pods = arguments.Number("pods", 30_000);
        var writers = arguments.Number("connections", 16);
        var members = arguments.Number("members", 1);
        // The number of warm-up pods, for JIT compilation.
        var warm = arguments.Number("warm", 0);
        // The idle time in seconds during which the cost of heartbeats is measured.
        var rest = arguments.Number("rest", 0);
        // "apart" gives each application required pod anti-affinity per node, across all namespaces.
        var isApart = arguments.Choice("placement", "free", "apart") == "apart";
        arguments.RejectOthers();
        using var scratch = new Scratch();
        await using var group = await ServerGroup.StartAsync(scratch, members, null, "--quota", "8Gi");
        using var connection = new ApiConnection(group.Url(0), scratch["seed/pki"], writers + 2, connectSecondsMax: 30);
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(40));
        var stop = limit.Token;
        Console.WriteLine($"server at rest             {Mebibytes(group.Server(0).ResidentBytes())}");

        var clock = Stopwatch.StartNew();
        group.StartAgent(0, "--simulated-nodes", $"{nodes}", "--simulated-run-seconds", "3600");
        while (await connection.CountAsync("/api/v1/nodes", stop) < nodes) await Task.Delay(100, stop);
        Console.WriteLine($"nodes registered           {nodes} in {clock.Elapsed.TotalSeconds:0.0} "
            + $"s ({nodes / clock.Elapsed.TotalSeconds:0} nodes/s)");
        if (rest > 0) await MeasureIdleAsync(group, nodes, TimeSpan.FromSeconds(rest), stop);
        if (warm > 0) await BindAsync(group, connection, "w", warm, writers, isApart, stop);
        await BindAsync(group, connection, "p", pods, writers, isApart, stop);

        clock.Restart();
        while (true)
        {
            using var running =
                await connection.GetAsync(PodsPath + "?limit=1&fieldSelector=status.phase%3DPending", stop);
            if (running.RootElement.GetProperty("items").GetArrayLength() == 0) break;
            await Task.Delay(500, stop);
        }

        Console.WriteLine($"pods running               {clock.Elapsed.TotalSeconds:0.0} s later");
        Console.WriteLine($"memory                     {Memory(group)}");
        Console.WriteLine($"peak memory                server {Mebibytes(group.Server(0).ResidentBytesMax())}, "
            + $"agent {Mebibytes(group.Agent!.ResidentBytesMax())}");
        using var lost = await connection.GetAsync("/api/v1/events?fieldSelector=reason%3DNodeNotReady", stop);
        Console.WriteLine($"events of lost nodes       {lost.RootElement.GetProperty("items").GetArrayLength()}");
        return 0;
    }

    private static async Task MeasureIdleAsync(ServerGroup group, int nodes, TimeSpan time, CancellationToken stop)
    {
        // Let the background work of node registration finish.
        await Task.Delay(TimeSpan.FromSeconds(10), stop);
        var (servers, agent) = ProcessorTime(group);
        await Task.Delay(time, stop);
        var (serversLater, agentLater) = ProcessorTime(group);
        // Four heartbeats per 40-second node grace period.
        var heartbeats = nodes * time.TotalSeconds / 10;
        Console.WriteLine($"heartbeats                 {heartbeats / time.TotalSeconds:0} a second; servers "
            + $"{(serversLater - servers).TotalMicroseconds / heartbeats:0.0} µs, agent "
            + $"{(agentLater - agent).TotalMicroseconds / heartbeats:0.0} µs of CPU each; {Memory(group)}");
    }

    /// <returns>The time from the first create until every pod is bound.</returns>
    public static async Task<TimeSpan> BindAsync(ServerGroup group,
        ApiConnection connection, string prefix, int pods, int writers, bool isApart, CancellationToken stop)
    {
        var (serversBefore, agentBefore) = ProcessorTime(group);
        var ownBefore = Environment.CpuUsage.TotalTime;
        var stolenBefore = StolenTime();
        var clock = Stopwatch.StartNew();
        var (created, times) = await CreateAndBindAsync(
            connection, prefix, pods, writers, number => Pod(prefix, number, isApart), () => Memory(group), stop);
        var all = clock.Elapsed;
        var (servers, agent) = ProcessorTime(group);
        Console.WriteLine($"pods created               {pods} in {created.TotalSeconds:0.0} "
            + $"s ({pods / created.TotalSeconds:0} pods/s, {writers} connections)");
        Console.WriteLine($"pods bound                 {pods} in {all.TotalSeconds:0.0} s ({pods / all.TotalSeconds:0} "
            + $"pods/s), each after {times.Milliseconds(0.5):0} ms (p50), {times.Milliseconds(0.99):0} ms (p99), "
            + $"at most {times.Milliseconds(1):0} ms");
        // The load generator does the same work in every run, so its CPU time indicates the host's current speed.
        Console.WriteLine($"CPU a pod                  servers "
            + $"{(servers - serversBefore).TotalMilliseconds / pods:0.000} ms, agent "
            + $"{(agent - agentBefore).TotalMilliseconds / pods:0.000} ms, heartbeats included; generator "
            + $"{(Environment.CpuUsage.TotalTime - ownBefore).TotalMilliseconds / pods:0.000} ms");
        var stolen = (StolenTime() - stolenBefore) / all / Environment.ProcessorCount;
        Console.WriteLine($"CPU steal                  {100 * stolen:0} % of the processors' time");
        return all;
    }

    /// <param name="progress">Returns the details of a progress line.</param>
    /// <returns>The time until the last create returned, and each pod's time from its create to its binding.</returns>
    public static async Task<(TimeSpan Created, LatencyHistogram Latencies)> CreateAndBindAsync(
        ApiConnection connection, string prefix, int pods, int writers, Func<int, string> podOf, Func<string>? progress,
        CancellationToken stop)
    {
        using var start = await connection.GetAsync(PodsPath + "?limit=1", stop);
        var revision = start.RootElement.GetProperty("metadata").GetProperty("resourceVersion").GetString()!;
        var started = new long[pods];
        var clock = Stopwatch.StartNew();
        var bound = CountBoundAsync(connection, revision, prefix, started, stop);
        var next = -1;
        await Task.WhenAll(Enumerable.Range(0, writers).Select(async _ =>
        {
            for (int number; (number = Interlocked.Increment(ref next)) < pods;)
            {
                Volatile.Write(ref started[number], Stopwatch.GetTimestamp());
                var status = await connection.PostAsync(PodsPath, podOf(number), stop);
                if (number % ProgressPods == 0 && number > 0)
                {
                    Console.WriteLine($"  {number} after {clock.Elapsed.TotalSeconds:0} s; {progress?.Invoke()}");
                }

                if (status != HttpStatusCode.Created)
                {
                    throw new InvalidOperationException($"pod {number} was rejected with {status}");
                }
            }
        }));
        return (clock.Elapsed, await bound);
    }

    /// <summary>Returns the CPU steal time of this virtual machine.</summary>
    private static TimeSpan StolenTime()
    {
        const int StealColumn = 8, MillisecondsPerTick = 10;
        var ticks = File.ReadLines("/proc/stat").First().Split(' ', StringSplitOptions.RemoveEmptyEntries)[StealColumn];
        return TimeSpan.FromMilliseconds(long.Parse(ticks, CultureInfo.InvariantCulture) * MillisecondsPerTick);
    }

    private static (TimeSpan Servers, TimeSpan Agent) ProcessorTime(ServerGroup group) =>
        (TimeSpan.FromTicks(Enumerable.Range(0, group.Count).Sum(index => group.Server(index).ProcessorTime().Ticks)),
            group.Agent!.ProcessorTime());

    /// <summary>Completes when the watch has reported every pod as bound.</summary>
    /// <returns>The latency from each create to the watch event with its node.</returns>
    private static async Task<LatencyHistogram> CountBoundAsync(
        ApiConnection connection, string revision, string prefix, long[] started, CancellationToken stop)
    {
        var times = new LatencyHistogram();
        var isBound = new bool[started.Length];
        await foreach (var change in connection.FollowAsync(PodsPath, revision, stop))
        {
            var pod = change.GetProperty("object");
            if (!pod.TryGetProperty("spec", out var spec))
            {
                throw new InvalidOperationException($"the watch ended: {pod}");
            }

            if (!spec.TryGetProperty("nodeName", out _)) continue;
            var name = pod.GetProperty("metadata").GetProperty("name").GetString()!;
            if (!name.StartsWith(prefix, StringComparison.Ordinal)) continue;
            var number = int.Parse(name.AsSpan(prefix.Length), CultureInfo.InvariantCulture);
            if (isBound[number]) continue;
            isBound[number] = true;
            times.RecordSince(Volatile.Read(ref started[number]));
            if (times.Count == started.Length) return times;
        }

        throw new InvalidOperationException($"the watch ended after {times.Count} pods");
    }

    private static string Memory(ServerGroup group) =>
        $"server {Mebibytes(group.Server(0).ResidentBytes())}, agent {Mebibytes(group.Agent!.ResidentBytes())}";

    private static string Mebibytes(long bytes) => $"{bytes / 1048576.0:0} MiB";

    public static string RequestsOf(int number) =>
        $$"""{"cpu":"{{100 + number % 7 * 100}}m","memory":"{{64 << number % 4}}Mi"}""";

    public static string Pod(string prefix, int number, bool isApart) => $$"""
        {"apiVersion":"v1","kind":"Pod","metadata":{"name":"{{prefix}}{{number}}",
        "labels":{"app":"{{prefix}}{{number / AppPods}}"} },
        "spec":{ {{(isApart ? Apart($"{prefix}{number / AppPods}") : "")}}
        "containers":[{"name":"c","image":"busybox","command":["sleep","3600"],
        "resources":{"requests":{{RequestsOf(number)}} } }]} }
        """;

    private static string Apart(string app) => $$"""
        "affinity":{"podAntiAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":[{"namespaceSelector":{},
        "topologyKey":"kubernetes.io/hostname","labelSelector":{"matchLabels":{"app":"{{app}}"} } }]} },
        """;
}
