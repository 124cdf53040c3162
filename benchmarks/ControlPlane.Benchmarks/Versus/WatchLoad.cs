using System.Diagnostics;
using System.Net;
using ControlPlane.Benchmarks.Clusters;
using ControlPlane.Benchmarks.Loads;

namespace ControlPlane.Benchmarks.Versus;

/// <summary>500 watchers of a namespace, 50 per HTTP/2 connection, which get 100 events a second.</summary>
internal static class WatchLoad
{
    private const string Path = "/api/v1/namespaces/kube-node-lease/configmaps";
    private const int ConnectionCount = 10, WatchersPerConnection = 50, EventsPerSecond = 100;

    /// <returns>The CPU microseconds per delivery, including the writes, and the p50 and p99 in ms.</returns>
    public static async Task<double[]> RunAsync(Contender contender, int turn, int seconds)
    {
        using var timeout = new CancellationTokenSource(TimeSpan.FromSeconds(60 + seconds));
        using var writer = contender.Connect();
        using var list = await writer.GetAsync(Path + "?limit=1", timeout.Token);
        var revision = list.RootElement.GetProperty("metadata").GetProperty("resourceVersion").GetString();
        var connections = Enumerable.Range(0, ConnectionCount).Select(_ => contender.Connect()).ToList();
        var watches = await Task.WhenAll(connections.SelectMany(one => Enumerable.Repeat(one, WatchersPerConnection))
            .Select(one => one.OpenHttp2Async($"{Path}?watch=1&resourceVersion={revision}", timeout.Token)));
        var sentAt = new long[seconds * EventsPerSecond];
        var reading = Task.WhenAll(watches.Select(watch => ReadAsync(watch, sentAt, timeout.Token)));
        var before = contender.ProcessorTime();
        var clock = Stopwatch.StartNew();
        var writes = new List<Task>();
        for (var number = 0; number < sentAt.Length; number++)
        {
            var wait = TimeSpan.FromSeconds((double)number / EventsPerSecond) - clock.Elapsed;
            if (wait > TimeSpan.Zero) await Task.Delay(wait);
            sentAt[number] = Stopwatch.GetTimestamp();
            writes.Add(writer.CreateAsync(
                Path, ConfigMapLoad.Manifest($"w-{turn}-{number}", 0, number), timeout.Token, isHttp2: true));
        }

        await Task.WhenAll(writes);
        var all = new LatencyHistogram();
        foreach (var one in await reading) all.Add(one);
        var cpu = contender.ProcessorTime() - before;
        foreach (var open in watches.Concat<IDisposable>(connections)) open.Dispose();
        if ((await reading).Count(one => one.Count < sentAt.Length) is > 0 and var closed)
        {
            // kube-apiserver may reject a watch, or close one that falls behind. Only delivered events are counted.
            if (!contender.IsKubernetes) throw new InvalidOperationException($"ControlPlane closed {closed} watches");
            Console.Error.WriteLine($"turn {turn}: Kubernetes closed {closed} of {watches.Length} watches early");
        }

        return [cpu.TotalMicroseconds / all.Count, all.Milliseconds(0.5), all.Milliseconds(0.99)];
    }

    // Counts lines without parsing them, and pairs the n-th with the n-th write.
    private static async Task<LatencyHistogram> ReadAsync(
        HttpResponseMessage watch, long[] sentAt, CancellationToken cancellationToken)
    {
        var latencies = new LatencyHistogram();
        if (watch.StatusCode == HttpStatusCode.TooManyRequests) return latencies;
        var buffer = new byte[16 * 1024];
        var body = await watch.EnsureSuccessStatusCode().Content.ReadAsStreamAsync(cancellationToken);
        while (latencies.Count < sentAt.Length)
        {
            var count = await body.ReadAsync(buffer, cancellationToken);
            if (count == 0) break;
            for (var lines = buffer.AsSpan(0, count).Count((byte)'\n'); lines > 0; lines--)
            {
                latencies.RecordSince(sentAt[latencies.Count]);
            }
        }

        return latencies;
    }
}
