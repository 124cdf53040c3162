using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace ControlPlane.Conformance.Visitors;

/// <summary>One request.</summary>
/// <param name="At">When it was sent, from the start of the visits.</param>
/// <param name="Failure">Null if it succeeded within a second.</param>
internal sealed record Visit(string Host, bool IsThroughIngress, TimeSpan At, string? Failure)
{
    /// <summary>The row that it asked the app to insert, or null.</summary>
    public long? Row { get; init; }
}

/// <summary>Sends requests at a constant rate. A slow response does not delay the next request.</summary>
internal sealed class Visits : IAsyncDisposable
{
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    private static readonly TimeSpan LatencyMax = TimeSpan.FromSeconds(1);

    // Successes between two failures that are this close do not end an outage.
    private static readonly TimeSpan OutageGapMax = TimeSpan.FromSeconds(1);

    private static long _lastRow;

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentQueue<Visit> _ended = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _running;

    /// <summary>Visits every reachable host: its ingress from outside, and the Service from the host.</summary>
    public Visits(IEnumerable<VisitedHost> hosts, string serviceAddress) =>
        _running = Task.WhenAll(hosts.Select(host => Task.Run(() => VisitAsync(host, serviceAddress))));

    /// <summary>Reads a page of <see cref="WritingApp"/> and inserts rows, at one address, whatever is down.</summary>
    public Visits(string floatingAddress) => _running = Task.Run(() => VisitAsync(floatingAddress));

    public TimeSpan Now => _clock.Elapsed;

    /// <summary>Returns the total duration of the outages that failed requests show.</summary>
    /// <param name="failed">In the order in which they were sent.</param>
    public static TimeSpan SumOutages(List<Visit> failed)
    {
        var outage = failed.Count == 0 ? TimeSpan.Zero : Interval;
        foreach (var gap in failed.Zip(failed.Skip(1), (earlier, later) => later.At - earlier.At))
        {
            outage += gap <= OutageGapMax ? gap : Interval;
        }

        return outage;
    }

    /// <summary>Returns the requests that were sent in an interval, once they have ended.</summary>
    public async Task<List<Visit>> BetweenAsync(TimeSpan from, TimeSpan to)
    {
        if (to + LatencyMax + Interval - Now is { Ticks: > 0 } left) await Task.Delay(left);
        return [.. _ended.Where(visit => visit.At >= from && visit.At < to).OrderBy(visit => visit.At)];
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
    }

    private async Task VisitAsync(VisitedHost host, string serviceAddress)
    {
        using var outside = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        outside.DefaultRequestHeaders.Host = VisitedCluster.AppHost;

        // A Service chooses a pod for each connection, so each call gets its own.
        using var inside = new HttpClient(new SocketsHttpHandler
        {
            UseProxy = false,
            PooledConnectionLifetime = TimeSpan.Zero,
            ConnectCallback = (_, _) => ConnectAsync(host, new(IPAddress.Parse(serviceAddress), 80)),
        });
        await RepeatAsync(() =>
            host.IsReachable ? [RequestAsync(outside, host.Address), RequestAsync(inside, serviceAddress)] : []);

        async Task RequestAsync(HttpClient client, string address)
        {
            var sentAt = Now;
            var failure = await SendAsync(client, HttpMethod.Get, $"http://{address}/");

            // A request through a host that went off or was cut off meanwhile does not count either.
            if (host.IsReachable) _ended.Enqueue(new(host.Name, client == outside, sentAt, failure));
        }
    }

    private async Task VisitAsync(string floatingAddress)
    {
        // Each request is another visitor's, and so has its own connection.
        using var client = new HttpClient(new SocketsHttpHandler
        {
            UseProxy = false,
            PooledConnectionLifetime = TimeSpan.Zero,
            ConnectTimeout = LatencyMax,
        });
        client.DefaultRequestHeaders.Host = WritingApp.Host;
        await RepeatAsync(() => [RequestAsync(null), RequestAsync(Interlocked.Increment(ref _lastRow))]);

        async Task RequestAsync(long? row)
        {
            var sentAt = Now;
            var method = row is null ? HttpMethod.Get : HttpMethod.Post;
            var failure = await SendAsync(client, method, $"http://{floatingAddress}/{row}");
            _ended.Enqueue(new(floatingAddress, IsThroughIngress: true, sentAt, failure) { Row = row });
        }
    }

    private async Task RepeatAsync(Func<Task[]> send)
    {
        using var ticks = new PeriodicTimer(Interval);
        var open = new List<Task>();
        while (await ticks.WaitForNextTickAsync() && !_stop.IsCancellationRequested)
        {
            open.RemoveAll(request => request.IsCompletedSuccessfully);
            open.AddRange(send());
        }

        await Task.WhenAll(open);
    }

    // The handler lets a connection attempt outlive its request, and would give it to a later one.
    private static async ValueTask<Stream> ConnectAsync(VisitedHost host, IPEndPoint target)
    {
        var socket = await host.NewSocketAsync();
        try
        {
            using var timeout = new CancellationTokenSource(LatencyMax);
            await socket.ConnectAsync(target, timeout.Token);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <returns>The failure, or null.</returns>
    private static async Task<string?> SendAsync(HttpClient client, HttpMethod method, string url)
    {
        try
        {
            using var timeout = new CancellationTokenSource(LatencyMax);
            using var request = new HttpRequestMessage(method, url);
            using var response = await client.SendAsync(request, timeout.Token);
            var page = await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync(timeout.Token);
            return page == VisitedCluster.Page ? null : "another page";
        }
        catch (OperationCanceledException)
        {
            return "timeout";
        }
        catch (HttpRequestException error)
        {
            return error.StatusCode?.ToString() ?? error.GetBaseException().Message;
        }
    }
}
