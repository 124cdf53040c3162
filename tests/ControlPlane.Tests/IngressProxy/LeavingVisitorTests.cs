using System.Net.Sockets;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Harness;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.IngressProxy;

public sealed class LeavingVisitorTests : IAsyncDisposable
{
    private const string Failed = "HTTP/1.1 500 Failed\r\nContent-Length: 0\r\n\r\n";

    private readonly FakeTimeProvider _time = new();
    private readonly RawProxy _proxy;

    public LeavingVisitorTests()
    {
        _proxy = new RawProxy(_time);
        _proxy.ServeApp();
    }

    public ValueTask DisposeAsync() => _proxy.DisposeAsync();

    [Theory]
    [InlineData(false, null)]
    [InlineData(true, null)]
    [InlineData(false, "h2c")]
    public async Task A_visitor_who_gives_up_is_recorded_while_the_pod_still_hangs(bool resets, string? protocol)
    {
        _proxy.ServeApp(protocol);
        var (client, _, _) = await _proxy.ForwardAsync(Get("/cart"));
        _time.Advance(TimeSpan.FromSeconds(3));
        if (resets) client.Socket.Close(timeout: 0);
        else client.Dispose();

        var log = await Eventually.BecomesAsync(
            () => Task.FromResult(_proxy.Forwarder.Apps.Flush()), text => text.Contains("router"));
        Assert.Matches("/cart status=499 duration=3000ms .* error=\"the visitor left before the response\"", log);
        Assert.Equal(new ServiceTraffic(1, 0, 3393, 3393) { Abandoned = 1 }, Traffic());
    }

    [Theory]
    [InlineData("/search", "", 0, false, 0)]
    [InlineData("/search", "", 300, false, 0)]
    [InlineData("/search", "", 300, true, 0)]
    [InlineData("/polls/1", "", 5000, false, 1)]
    [InlineData("/polls/1", "", 5000, true, 1)]
    [InlineData("/socket.io/?EIO=4&transport=polling", "", 20_000, false, 0)]
    [InlineData("/sync?timeout=30000", "", 20_000, false, 0)]
    [InlineData("/news", "Accept: text/event-stream\r\n", 20_000, false, 0)]
    public async Task What_the_pod_does_afterward_is_no_error(
        string target, string headers, int waitMilliseconds, bool responds, int abandoned)
    {
        var (client, pod, _) = await _proxy.ForwardAsync(Get(target, headers));
        _time.Advance(TimeSpan.FromMilliseconds(waitMilliseconds));
        client.Socket.Shutdown(SocketShutdown.Send);
        Assert.Equal("", await pod.ReadAsync());
        if (responds) await pod.SendAsync(Failed);
        pod.Dispose();

        var traffic = await TrafficAfterAsync(client);
        Assert.Equal((1, 0, abandoned), (traffic.Requests, traffic.Errors, traffic.Abandoned));
        Assert.Equal(abandoned, _proxy.Forwarder.Apps.Flush().AsSpan().Count("router"));
    }

    [Fact]
    public async Task A_client_that_only_half_closes_is_counted_with_its_response()
    {
        var (client, pod, _) = await _proxy.ForwardAsync(Get("/"));
        client.Socket.Shutdown(SocketShutdown.Send);
        Assert.Equal("", await pod.ReadAsync());
        await pod.SendAsync(Failed);
        Assert.Equal(new(1, 1, 1, 1), await TrafficAfterAsync(client));
    }

    [Fact]
    public async Task Leaving_a_stream_is_no_failure()
    {
        var (client, pod, _) = await _proxy.ForwardAsync(Get("/"));
        await pod.SendAsync("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
        await client.ReadHeadAsync();
        _time.Advance(TimeSpan.FromSeconds(20));
        client.Socket.Shutdown(SocketShutdown.Send);
        Assert.Equal("", await pod.ReadAsync());
        pod.Dispose();

        // The listener waits for its requests to end.
        await _proxy.Listener.DrainAsync();
        Assert.True(Traffic() is { Requests: 1, Errors: 0, Abandoned: 0 });
        Assert.DoesNotContain("router", _proxy.Forwarder.Apps.Flush());
    }

    private static string Get(string target, string headers = "") =>
        $"GET {target} HTTP/1.1\r\nHost: a.test\r\n{headers}\r\n";

    // The proxy closes the connection only after it has recorded the request.
    private async Task<ServiceTraffic> TrafficAfterAsync(RawPeer client)
    {
        await client.ReadAsync();
        return Traffic();
    }

    private ServiceTraffic Traffic() => ServiceTraffic.Of(
        "shop", [TrafficMeterTests.LeaseOf(_proxy.Forwarder.Traffic.Report())], _time.GetUtcNow())!;
}
