using System.Diagnostics;
using System.Text.Json;
using ControlPlane.Api.Wire;
using ControlPlane.Harness.Images;

namespace ControlPlane.Benchmarks.Reclaim;

/// <summary>
/// Runs nginx, which requests 70% of the CPUs and compresses a page for each request, next to a queue of batch pods.
/// Measures batch work and latency with reclaiming off and on, at a fifth of the request and after a jump to all of it.
/// </summary>
/// <param name="seconds">The length of each of the four phases.</param>
/// <param name="batchMilli">The CPU request and limit of a batch pod.</param>
internal sealed class CpuScenario(ReclaimCluster cluster, int port, int seconds, int batchMilli)
{
    private const double LowLoad = 0.2;

    // Writes one byte for each unit of work.
    private const string Work = "for (1..100) { $x = sqrt($x + $_) for 1..1e6; syswrite STDOUT, '.' }";

    private static readonly int ServiceMilli = 700 * Environment.ProcessorCount;

    private double _requestSeconds;

    /// <summary>Builds the image layer with nginx's configuration and page.</summary>
    public static byte[] Site(int port) => TestImage.Layer(
        TestImage.DirectoryEntry("var/lib/nginx", 0x1ff),
        TestImage.Text("etc/passwd", "root:x:0:0::/:\n"),
        TestImage.Text("etc/group", "root:x:0:\n"),
        TestImage.Text("site/index.html", new string(new Random(1).GetItems<char>("etaoin s", 64 << 10))),
        TestImage.Text("nginx.conf", $$"""
            daemon off; user root; pid /pid; worker_processes {{2 * Environment.ProcessorCount}}; events {}
            http { access_log off; gzip on; gzip_comp_level 9; server { listen 127.0.0.1:{{port}}; root /site; } }
            """));

    public async Task<bool> RunAsync()
    {
        await using var node = cluster.StartNode("node", limitMebibytes: 4096);
        await AllowBorrowingAsync("false");
        await cluster.StartServiceAsync(
            node, $$"""{"cpu":"{{ServiceMilli}}m"}""", "nginx", "-e", "stderr", "-c", "/nginx.conf");
        await Task.Delay(TimeSpan.FromSeconds(1));
        _requestSeconds = Enumerable.Range(0, 101).Select(_ => Fetch(Stopwatch.GetTimestamp())).Order().ElementAt(50);
        await cluster.SubmitBatchAsync(node, $$"""{"cpu":"{{batchMilli}}m","memory":"32Mi"}""", Work);
        await LoadAsync(LowLoad, 8);
        Console.WriteLine("reclaim  load  service CPU  borrowers  batch work/s     p50 ms   p99 ms");
        var lowOff = await MeasureAsync(node, "off", LowLoad);
        await AllowBorrowingAsync("true");
        await LoadUntilAsync(cluster.UntilAsync(node, "pods borrow", pods => pods.Exists(ReclaimCluster.IsBorrowing)));
        var lowOn = await MeasureAsync(node, "on", LowLoad);

        // The jumps come last, because the node remembers the peak and stops lending.
        var fullOn = await MeasureAsync(node, "on", 1);
        await AllowBorrowingAsync("false");
        await LoadUntilAsync(
            cluster.UntilAsync(node, "none borrows", pods => !pods.Exists(ReclaimCluster.IsBorrowing)));
        var fullOff = await MeasureAsync(node, "off", 1);
        var work = lowOn.Work / lowOff.Work;
        var low = lowOn.P99 / lowOff.P99;
        var full = fullOn.P99 / fullOff.P99;
        Console.WriteLine($"on / off: batch work {work:f2}, p99 {low:f2}, p99 after the jump {full:f2}");
        return work >= 2 && low <= 1.25 && full <= 1.25;
    }

    private Task AllowBorrowingAsync(string value) => cluster.Api.PatchAsync(
        "/apis/controlplane.dev/v1/queues/batch", $$"""{"spec":{"revocable":{{value}} } }""", default);

    private async Task LoadUntilAsync(Task done)
    {
        while (!done.IsCompleted) await LoadAsync(LowLoad, 1);
        await done;
        await LoadAsync(LowLoad, 2);
    }

    private async Task<(double Work, double P99)> MeasureAsync(CappedNode node, string mode, double load)
    {
        long WorkDone() => node.Logs.Sum(log => new FileInfo(log).Length);
        async Task<int> BorrowersAsync() => (await cluster.PodsOnAsync(node)).Count(ReclaimCluster.IsBorrowing);
        var borrowers = await BorrowersAsync();
        var before = WorkDone();
        var latencies = await LoadAsync(load, seconds);
        var work = (double)(WorkDone() - before) / seconds;
        var p50 = 1000 * latencies[latencies.Length / 2];
        var p99 = 1000 * latencies[latencies.Length * 99 / 100];
        using var history = await cluster.Api.GetAsync(
            $"{UsageHistoryReport.Path}?namespace=default&sinceSeconds={seconds - 2}", default);
        var milli = history.Deserialize(UsageHistoryJson.Default.UsageHistoryReport)!.Series.Single().Samples
            .Average(sample => sample.CpuMilli);
        Console.WriteLine($"{mode,-7} {100 * load,4}% {milli,11:f0}m {borrowers,5} to {await BorrowersAsync()} "
            + $"{work,13:f1} {p50,10:f1} {p99,8:f1}");
        return (work, p99);
    }

    /// <summary>Sends requests at a fixed rate. Latency counts from when a request was due.</summary>
    /// <param name="load">The share of the service's CPU request to use.</param>
    /// <returns>The latencies in seconds, sorted.</returns>
    private async Task<double[]> LoadAsync(double load, int durationSeconds)
    {
        var rate = load * ServiceMilli / 1000 / _requestSeconds;
        var latencies = new double[(int)(rate * durationSeconds)];
        var next = -1;
        var start = Stopwatch.GetTimestamp();
        await Task.WhenAll(Enumerable.Range(0, 8 * Environment.ProcessorCount).Select(_ => Task.Factory.StartNew(
            Send, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)));
        Array.Sort(latencies);
        return latencies;

        void Send()
        {
            while (Interlocked.Increment(ref next) is var index && index < latencies.Length)
            {
                var due = start + (long)(index / rate * Stopwatch.Frequency);
                Thread.Sleep((int)Math.Max(0, -Stopwatch.GetElapsedTime(due).TotalMilliseconds));
                latencies[index] = Fetch(Math.Min(due, Stopwatch.GetTimestamp()));
            }
        }
    }

    private double Fetch(long since)
    {
        var size = ReclaimCluster.Exchange(
            port, "GET / HTTP/1.1\r\nHost: web\r\nAccept-Encoding: gzip\r\nConnection: close\r\n\r\n"u8);
        return size is > 16 << 10 and < 48 << 10 ? Stopwatch.GetElapsedTime(since).TotalSeconds
            : throw new InvalidOperationException($"nginx sent {size} bytes, which is not the compressed page");
    }
}
