using System.Diagnostics;
using ControlPlane.Benchmarks.Clusters;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Workloads;

/// <summary>Leaves one team's pods pending, and measures what that costs the server and another team.</summary>
internal sealed class PendingScenario(ApiConnection api, BinaryProcess server, CancellationToken stop)
{
    private const int ProbeCount = 5;

    // Leases and heartbeats stay below this.
    private const int IdleWritesMax = 20;

    private static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(4);

    private int _podCount;

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var pods = arguments.Number("pods", 50_000);
        var rest = TimeSpan.FromSeconds(arguments.Number("rest", 30));
        arguments.RejectOthers();
        using var scratch = new Scratch();
        using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(15));
        await using var group = await ServerGroup.StartAsync(scratch, 1, null, "--node-monitor-grace-period", "1h");
        using var api = new ApiConnection(group.Url(0), scratch["seed/pki"], connectSecondsMax: 30);
        await new PendingScenario(api, group.Server(0), timeout.Token).MeasureAsync(pods, rest);
        return 0;
    }

    private async Task MeasureAsync(int podCount, TimeSpan rest)
    {
        await api.CreateAsync("/api/v1/nodes", """
            {"metadata":{"name":"n"},"status":{"conditions":[{"type":"Ready","status":"True"}],
            "capacity":{"cpu":"10","memory":"8Gi","pods":"110"},"allocatable":{"cpu":"10","memory":"8Gi","pods":"110"}}}
            """, stop);
        await api.CreateAsync("/apis/controlplane.dev/v1/queues", """{"metadata":{"name":"batch"},"spec":{}}""", stop);
        await api.CreateAsync("/api/v1/namespaces",
            """{"metadata":{"name":"batch","labels":{"controlplane.dev/queue":"batch"}}}""", stop);
        Console.WriteLine("| Backlog | Another team's pod is bound after | Or gets its reason after |\n|---|--:|--:|");
        await ProbeAsync("None");
        var clock = Stopwatch.StartNew();
        await Parallel.ForAsync(0, podCount, new ParallelOptions { MaxDegreeOfParallelism = 32 },
            async (_, _) => await CreateAsync("batch", """{"cpu":"4"}"""));
        var createdAt = clock.Elapsed;
        var quiet = WaitUntilQuietAsync(clock);
        await ProbeAsync("Just created");
        var quietAt = await quiet;
        var used = server.ProcessorTime();
        await Task.Delay(rest, stop);
        var cores = (server.ProcessorTime() - used) / rest;
        await ProbeAsync("At rest");
        Console.WriteLine($"\n{podCount:N0} pods take {createdAt.TotalSeconds:0} s to create. The writes end "
            + $"{(quietAt - createdAt).TotalSeconds:0} s later, after {used.TotalSeconds:0} s of CPU time in all. "
            + $"At rest, the server takes {cores * 100:0.0}% of a core and {server.ResidentBytes() >> 20} MiB.");
    }

    private async Task<TimeSpan> WaitUntilQuietAsync(Stopwatch clock)
    {
        while (true)
        {
            var since = clock.Elapsed;
            var revision = await RevisionAsync();
            await Task.Delay(QuietTime, stop);
            if (await RevisionAsync() - revision <= IdleWritesMax) return since;
        }
    }

    private async Task<long> RevisionAsync()
    {
        using var list = await api.GetAsync("/api/v1/nodes", stop);
        return long.Parse(list.RootElement.GetProperty("metadata").GetProperty("resourceVersion").GetString()!);
    }

    private async Task ProbeAsync(string phase)
    {
        var times = new List<double>();
        while (times.Count < ProbeCount) times.Add(await MillisecondsAsync("""{"memory":"1Mi"}""", "\"nodeName\""));
        var reported = await MillisecondsAsync("""{"memory":"1Ti"}""", "Unschedulable");
        Console.WriteLine($"| {phase} | {times.Order().ElementAt(ProbeCount / 2):N0} ms | {reported:N0} ms |");
    }

    private async Task<double> MillisecondsAsync(string requests, string awaited)
    {
        var clock = Stopwatch.StartNew();
        var name = await CreateAsync("default", requests);
        await api.WatchAsync("/api/v1/namespaces/default/pods", $"0&fieldSelector=metadata.name={name}", stop)
            .FirstAsync(change => change.GetRawText().Contains(awaited, StringComparison.Ordinal), stop);
        return clock.Elapsed.TotalMilliseconds;
    }

    private async Task<string> CreateAsync(string team, string requests)
    {
        var name = $"p{Interlocked.Increment(ref _podCount)}";
        await api.CreateAsync($"/api/v1/namespaces/{team}/pods", $$"""
            {"metadata":{"name":"{{name}}"},
            "spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"i",
            "resources":{"requests":{{requests}} } }]} }
            """, stop);
        return name;
    }
}
