using System.Diagnostics;
using ControlPlane.Benchmarks.Loads;
using ControlPlane.Harness;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>
/// Lists some pods of a chart's size, and ten times as many. Then eight clients list those at once, while a node renews
/// its Lease and a cgroup lets the server grow by only the documented amount, so the run fails if it needs more.
/// </summary>
/// <remarks>As root.</remarks>
internal static class ListScenario
{
    private const string Few = "/api/v1/namespaces/kube-public/pods";
    private const string All = "/api/v1/pods";
    private const string Leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
    private const int Factor = 10, ListerCount = 8, SampleCount = 5, LimitMebibytes = 256;

    private static readonly TimeSpan RenewalInterval = TimeSpan.FromMilliseconds(50);

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var podCount = arguments.Number("pods", 2000);
        arguments.RejectOthers();
        using var scratch = new Scratch();
        var address = $"127.0.0.1:{Scratch.FreePorts(1)[0]}";
        await using var server = BinaryProcess.Start(
            scratch.DirectoryPath, "server", "--name", "s", "--data", "s", "--listen", address);
        await server.WaitForLineAsync("Ready: ");
        using var api = new ApiConnection($"https://{address}", scratch["s/pki"], connectSecondsMax: 30);

        await CreateAsync(api, Few, podCount);
        await CreateAsync(api, "/api/v1/namespaces/default/pods", podCount * (Factor - 1));
        Console.WriteLine($"| List | {podCount:N0} pods | {podCount * Factor:N0} pods | Ratio |\n|---|--:|--:|--:|");
        foreach (var form in ListForm.Whole)
        {
            var (few, all) = await MedianMillisecondsAsync(api, form);
            Console.WriteLine($"| {form.Name} | {few:N0} ms | {all:N0} ms | {all / few:0.0} |");
        }

        await api.CreateAsync(Leases, """{"metadata":{"name":"n"}}""", default);
        await using var limit = new GrowthLimit(server, LimitMebibytes);
        foreach (var form in ListForm.Whole) await ListAtOnceAsync(api, form, server);
        return 0;
    }

    private static Task CreateAsync(ApiConnection api, string path, int count) => Parallel.ForAsync(
        0, count, new ParallelOptions { MaxDegreeOfParallelism = 32 },
        async (number, token) => await api.CreateAsync(path, ChartObjects.Pod("p", number), token));

    // The sizes alternate, because the speed of a shared host drifts.
    private static async Task<(double Few, double All)> MedianMillisecondsAsync(ApiConnection api, ListForm form)
    {
        List<double> few = [], all = [];
        for (var sample = 0; sample < SampleCount; sample++)
        {
            few.Add(await MillisecondsAsync(() => form.ListAsync(api, Few)));
            all.Add(await MillisecondsAsync(() => form.ListAsync(api, All)));
        }

        return (few.Order().ElementAt(SampleCount / 2), all.Order().ElementAt(SampleCount / 2));
    }

    private static async Task ListAtOnceAsync(ApiConnection api, ListForm form, BinaryProcess server)
    {
        var lists = Task.WhenAll(Enumerable.Range(0, ListerCount).Select(_ => form.ListAsync(api, All)));
        var slowest = 0.0;
        var resident = 0L;
        while (!lists.IsCompleted)
        {
            var renewal = $$"""{"spec":{"renewTime":"{{DateTime.UtcNow:yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'}}"} }""";
            slowest = Math.Max(slowest, await MillisecondsAsync(() => api.PatchAsync($"{Leases}/n", renewal, default)));
            resident = Math.Max(resident, server.ResidentBytes());
            await Task.Delay(RenewalInterval);
        }

        var sizes = await lists;
        Console.WriteLine($"{ListerCount} lists of {sizes[0] >> 20} MiB as {form.Name}: at most {resident >> 20} MiB, "
            + $"and {slowest:N0} ms for a heartbeat");
    }

    private static async Task<double> MillisecondsAsync(Func<Task> request)
    {
        var started = Stopwatch.GetTimestamp();
        await request();
        return Stopwatch.GetElapsedTime(started).TotalMilliseconds;
    }
}
