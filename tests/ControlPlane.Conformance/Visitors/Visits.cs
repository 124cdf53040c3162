using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

namespace ControlPlane.Conformance.Visitors;

/// <summary>One request.</summary>
/// <param name="At">When it was sent, from the start of the visits.</param>
/// <param name="Failure">Null if it succeeded within a second.</param>
internal sealed record Visit(string Host, bool IsThroughIngress, TimeSpan At, string? Failure);

/// <summary>
/// Sends requests at a constant rate through every reachable host: to its ingress from outside, and to the Service from
/// the host. A slow response does not delay the next request.
/// </summary>
internal sealed class Visits : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LatencyMax = TimeSpan.FromSeconds(1);

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentQueue<Visit> _ended = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _running;

    public Visits(IEnumerable<VisitedHost> hosts, string serviceAddress) =>
        _running = Task.WhenAll(hosts.Select(host => Task.Run(() => VisitAsync(host, serviceAddress))));

    public TimeSpan Now => _clock.Elapsed;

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
        using var ticks = new PeriodicTimer(Interval);
        var open = new List<Task>();
        while (await ticks.WaitForNextTickAsync() && !_stop.IsCancellationRequested)
        {
            open.RemoveAll(request => request.IsCompletedSuccessfully);
            if (!host.IsReachable) continue;
            open.Add(RequestAsync(host, outside, host.Address, isThroughIngress: true));
            open.Add(RequestAsync(host, inside, serviceAddress, isThroughIngress: false));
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

    private async Task RequestAsync(VisitedHost host, HttpClient client, string address, bool isThroughIngress)
    {
        var sentAt = Now;
        string? failure;
        try
        {
            using var timeout = new CancellationTokenSource(LatencyMax);
            var page = await client.GetStringAsync($"http://{address}/", timeout.Token);
            failure = page == VisitedCluster.Page ? null : "another page";
        }
        catch (OperationCanceledException)
        {
            failure = "timeout";
        }
        catch (HttpRequestException error)
        {
            failure = error.StatusCode?.ToString() ?? error.GetBaseException().Message;
        }

        // A request through a host that went off or was cut off meanwhile does not count either.
        if (host.IsReachable) _ended.Enqueue(new(host.Name, isThroughIngress, sentAt, failure));
    }
}
