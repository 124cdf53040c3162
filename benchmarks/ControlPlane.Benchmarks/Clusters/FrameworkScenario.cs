using System.Diagnostics;
using System.Net;
using System.Text.Json;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>
/// Launches tasks from many frameworks through offers, and compares the rate with that of <see cref="ScaleScenario"/>
/// for as many pods and nodes. Each of the two gets a new server and agent.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- frameworks [--nodes 1000] [--tasks 20000]
/// [--frameworks 500] [--queues 50] [--connections 64]</c>
/// </remarks>
internal static class FrameworkScenario
{
    private const string Api = "/apis/controlplane.dev/v1";

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var nodes = arguments.Number("nodes", 1000);
        var tasks = arguments.Number("tasks", 20_000);
        var frameworks = arguments.Number("frameworks", 500);
        var queues = arguments.Number("queues", 50);
        var writers = arguments.Number("connections", 64);
        arguments.RejectOthers();
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(10));
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = writers, CancellationToken = limit.Token };
        var bound = await OnNewClusterAsync(
            (group, api) => ScaleScenario.BindAsync(group, api, "p", tasks, writers, false, limit.Token));
        var launched = await OnNewClusterAsync((_, api) => LaunchAsync(api, tasks, frameworks, queues, parallel));
        Console.WriteLine($"tasks against pods         {bound / launched:0.00} times the rate");
        return 0;

        async Task<TimeSpan> OnNewClusterAsync(Func<ServerGroup, ApiConnection, Task<TimeSpan>> measure)
        {
            using var scratch = new Scratch();
            await using var group = await ServerGroup.StartAsync(scratch, 1);
            using var api = new ApiConnection(group.Url(0), scratch["seed/pki"], writers + 4, connectSecondsMax: 30);
            group.StartAgent(0, "--simulated-nodes", $"{nodes}", "--simulated-run-seconds", "3600");
            while (await api.CountAsync("/api/v1/nodes", limit.Token) < nodes) await Task.Delay(100, limit.Token);
            return await measure(group, api);
        }
    }

    // As in the scale scenario, the time runs until a watch has delivered every pod.
    private static async Task<TimeSpan> LaunchAsync(
        ApiConnection api, int tasks, int frameworks, int queues, ParallelOptions parallel)
    {
        await Parallel.ForAsync(0, queues, parallel, async (queue, stop) =>
        {
            var body = $$"""{"metadata":{"name":"q{{queue}}","labels":{"controlplane.dev/queue":"q{{queue}}"} } }""";
            await api.CreateAsync($"{Api}/queues", body, stop);
            await api.CreateAsync("/api/v1/namespaces", body, stop);
        });
        using var done = CancellationTokenSource.CreateLinkedTokenSource(parallel.CancellationToken);
        parallel = new() { MaxDegreeOfParallelism = parallel.MaxDegreeOfParallelism, CancellationToken = done.Token };
        var clock = Stopwatch.StartNew();
        var offerCount = 0;
        var lateCount = 0;
        var launched = Added("/api/v1/pods").Take(tasks).CountAsync(done.Token).AsTask();
        var accepting = Parallel.ForEachAsync(Added($"{Api}/offers"), parallel, async (offer, stop) =>
        {
            Interlocked.Increment(ref offerCount);
            var status = await AcceptAsync(api, offer, stop);
            if (status == HttpStatusCode.Conflict) Interlocked.Increment(ref lateCount);
            else if (status != HttpStatusCode.Created) throw new InvalidOperationException($"{status} for {offer}");
        });
        await Parallel.ForAsync(0, frameworks, parallel, async (number, stop) => await api.CreateAsync(
            $"{Api}/namespaces/q{number % queues}/frameworks", $$"""
            {"metadata":{"name":"f{{number}}"},
            "spec":{"tasks":{{(tasks + number) / frameworks}},"resources":{{ScaleScenario.RequestsOf(number)}} } }
            """, stop));
        await await Task.WhenAny(launched, accepting);
        var count = await launched;
        var time = clock.Elapsed;
        await done.CancelAsync();
        await accepting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (count < tasks) throw new InvalidOperationException($"the watch ended after {count} tasks");
        Console.WriteLine($"tasks launched             {tasks} in {time.TotalSeconds:0.0} s "
            + $"({tasks / time.TotalSeconds:0} tasks/s) by {offerCount} offers, of which {lateCount} had ended");
        return time;

        IAsyncEnumerable<JsonElement> Added(string path) => api.WatchAsync(path, "0", done.Token)
            .Where(change => change.GetProperty("type").ValueEquals("ADDED"))
            .Select(change => change.GetProperty("object"));
    }

    private static Task<HttpStatusCode> AcceptAsync(ApiConnection api, JsonElement offer, CancellationToken stop)
    {
        var metadata = offer.GetProperty("metadata");
        var spec = offer.GetProperty("spec");
        var name = metadata.GetProperty("name");
        var number = int.Parse($"{spec.GetProperty("framework")}"[1..]);
        var pods = Enumerable.Range(0, int.Parse($"{spec.GetProperty("resources").GetProperty("pods")}"))
            .Select(index => ScaleScenario.Pod($"{name}-{index}-", number, isApart: false));
        return api.PostAsync($"{Api}/namespaces/{metadata.GetProperty("namespace")}/offers/{name}/response",
            $$"""{"pods":[{{string.Join(',', pods)}}]}""", stop);
    }
}
