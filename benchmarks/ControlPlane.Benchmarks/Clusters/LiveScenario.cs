using System.Diagnostics;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using ControlPlane.ApiServer.Live;
using ControlPlane.Benchmarks.Loads;
using ControlPlane.Harness;
using Microsoft.AspNetCore.Http.Connections;
using Microsoft.AspNetCore.SignalR.Client;

namespace ControlPlane.Benchmarks.Clusters;

/// <summary>
/// Delivers the same changes to 1, 100 and 1,000 clients of the HTTP watch, the event stream and the live hub. Prints
/// the event latency at a steady rate, and the throughput of a burst.
/// </summary>
/// <remarks>
/// <c>dotnet run -c Release --project benchmarks/ControlPlane.Benchmarks -- live [--seconds 2] [--burst 100] [--clients
/// 0]</c>. The clients run on the same host.
/// </remarks>
internal static class LiveScenario
{
    private const string Objects = "/api/v1/namespaces/default/configmaps";

    // The prefix of the write timestamp in an event.
    private const string Mark = "\"at\":\"";

    private delegate Task Subscriber(Action<ReadOnlySpan<char>> onEvent, Action open, CancellationToken stop);

    public static async Task<int> RunAsync(string[] words)
    {
        var arguments = new Arguments(words);
        var seconds = arguments.Number("seconds", 2);
        var burst = arguments.Number("burst", 100);
        int[] counts = arguments.Number("clients", 0) is > 0 and var one ? [one] : [1, 100, 1000];
        arguments.RejectOthers();
        using var scratch = new Scratch();
        var url = $"https://127.0.0.1:{Scratch.FreePorts(1)[0]}";
        await using var server = BinaryProcess.Start(BinaryProcess.BinaryPath, scratch.DirectoryPath, null,
            ["server", "--name", "s1", "--data", scratch["data"], "--listen", url[8..]]);
        await server.WaitForLineAsync("Ready:");
        var pki = scratch["data/pki"];
        using var writer = new ApiConnection(url, pki);
        using var reader = new ApiConnection(url, pki, connectionCountMax: 1100, connectSecondsMax: 30);
        var transports = new (string Name, Subscriber Subscriber)[]
        {
            ("HTTP watch", (onEvent, open, stop) => ReadAsync(reader, $"{Objects}?watch=1&sendInitialEvents=false"
                + "&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true", onEvent, open, stop)),
            ("event stream", (onEvent, open, stop) => ReadAsync(
                reader, EventStreamPath, onEvent, open, stop)),
            ("live hub", (onEvent, open, stop) => ReadHubAsync(url, pki, onEvent, open, stop)),
        };
        Console.WriteLine("clients  way            p50 ms   p99 ms  events/s  CPU µs an event");
        foreach (var count in counts)
        {
            foreach (var (name, follow) in transports)
            {
                // Warm up the JIT for each transport, without printing the result.
                if (count == counts[0]) await MeasureAsync(server, writer, follow, count, 1, burst);
                Console.WriteLine($"{count,7}  {name,-12} "
                    + await MeasureAsync(server, writer, follow, count, seconds, burst));
            }
        }

        return 0;
    }

    private const string EventStreamPath = "/hubs/events?kind=ConfigMap&snapshot=false";

    private static async Task<string> MeasureAsync(
        BinaryProcess server, ApiConnection writer, Subscriber follow, int clientCount, int seconds, int burst)
    {
        using var stop = new CancellationTokenSource();
        var latencies = Enumerable.Range(0, clientCount).Select(_ => new LatencyHistogram()).ToArray();
        var openCount = 0L;
        var eventCount = 0L;
        var clients = latencies.Select(latency => Task.Run(() => follow(
            change =>
            {
                if (change.IndexOf(Mark) is not (>= 0 and var at)) return;
                var digits = change[(at + Mark.Length)..];
                latency.RecordSince(long.Parse(digits[..digits.IndexOf('"')]));
                Interlocked.Increment(ref eventCount);
            },
            () => Interlocked.Increment(ref openCount), stop.Token))).ToList();
        await UntilAsync(() => Interlocked.Read(ref openCount) == clientCount);

        // Lower the write rate as clients increase, to about the event rate that two cores can sustain.
        var perSecond = Math.Clamp(10_000 / clientCount, 10, 200);
        var run = Guid.NewGuid().ToString("N")[..8];
        var number = 0;
        var clock = Stopwatch.StartNew();
        var processor = server.ProcessorTime();
        for (; number < seconds * perSecond; number++)
        {
            var wait = TimeSpan.FromSeconds((double)number / perSecond) - clock.Elapsed;
            if (wait > TimeSpan.Zero) await Task.Delay(wait);
            await CreateAsync(number);
        }

        await UntilAsync(() => Interlocked.Read(ref eventCount) == (long)number * clientCount);
        var cost = (server.ProcessorTime() - processor).TotalMicroseconds / eventCount;
        var all = new LatencyHistogram();
        foreach (var latency in latencies) all.Add(latency);

        Interlocked.Exchange(ref eventCount, 0);
        clock.Restart();
        await Parallel.ForAsync(number, number + burst, new ParallelOptions { MaxDegreeOfParallelism = 16 },
            async (next, _) => await CreateAsync(next));
        await UntilAsync(() => Interlocked.Read(ref eventCount) == (long)burst * clientCount);
        var rate = (double)burst * clientCount / clock.Elapsed.TotalSeconds;
        await stop.CancelAsync();
        await Task.WhenAll(clients);
        return $"{all.Milliseconds(0.5),8:0.00} {all.Milliseconds(0.99),8:0.00} {rate,9:0} {cost,8:0.0}";

        Task CreateAsync(int next) => writer.CreateAsync(Objects, $$$"""
            {"metadata":{"name":"live-{{{run}}}-{{{next}}}"},"data":{"at":"{{{Stopwatch.GetTimestamp()}}}"}}
            """, CancellationToken.None);
    }

    private static async Task UntilAsync(Func<bool> isReached)
    {
        var clock = Stopwatch.StartNew();
        while (!isReached())
        {
            if (clock.Elapsed > TimeSpan.FromSeconds(60)) throw new TimeoutException("not all events have arrived");
            await Task.Delay(1);
        }
    }

    private static async Task ReadAsync(
        ApiConnection connection, string path, Action<ReadOnlySpan<char>> onEvent, Action open, CancellationToken stop)
    {
        try
        {
            using var response = await connection.SendAsync(HttpMethod.Get, path, null, stop);
            response.EnsureSuccessStatusCode();
            open();
            using var lines = new StreamReader(await response.Content.ReadAsStreamAsync(stop));
            while (await lines.ReadLineAsync(stop) is { } line) onEvent(line);
        }
        catch (OperationCanceledException)
        {
            // The measurement is complete.
            return;
        }
    }

    private static async Task ReadHubAsync(
        string url, string pki, Action<ReadOnlySpan<char>> onEvent, Action open, CancellationToken stop)
    {
        var identity = X509Certificate2.CreateFromPemFile($"{pki}/admin.crt", $"{pki}/admin.key");
        await using var connection = new HubConnectionBuilder().WithUrl($"{url}/hubs/watch", options =>
        {
            options.SkipNegotiation = true;
            options.Transports = HttpTransportType.WebSockets;
            options.ClientCertificates!.Add(identity);
            // Skip validation: the benchmark just started this server on loopback.
            options.WebSocketConfiguration =
                socket => socket.RemoteCertificateValidationCallback = (_, _, _, _) => true;
        }).Build();
        await connection.StartAsync(stop);
        try
        {
            var request = new LiveRequest { Kind = "ConfigMap", Snapshot = false };
            await foreach (var change in connection.StreamAsync<LiveEvent>("Watch", request, stop))
            {
                if (change.Object.Json.IsEmpty) open();
                else onEvent(Encoding.UTF8.GetString(change.Object.Json.Span));
            }
        }
        catch (OperationCanceledException)
        {
            // The measurement is complete.
            return;
        }
    }
}
