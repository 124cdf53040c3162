using System.Net;
using System.Net.Sockets;
using ControlPlane.Harness;
using ControlPlane.IngressProxy.Upstreams;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.IngressProxy;

/// <summary>Tests the proxy against a pod whose host drops all packets.</summary>
public sealed class DeadHostTests : IAsyncDisposable
{
    private const string Get = "GET / HTTP/1.1\r\nHost: a.test\r\n\r\n";
    private const string Post = "POST / HTTP/1.1\r\nHost: a.test\r\nContent-Length: 0\r\n\r\n";
    private const string Ok = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";

    private readonly RawProxy _proxy = new();
    private readonly TcpListener _other = new(IPAddress.Loopback, 0);

    public DeadHostTests() => _other.Start();

    private IPEndPoint First => (IPEndPoint)_proxy.Pod.LocalEndpoint;

    private IPEndPoint Other => (IPEndPoint)_other.LocalEndpoint;

    public async ValueTask DisposeAsync()
    {
        _other.Dispose();
        await _proxy.DisposeAsync();
    }

    [Fact]
    public async Task A_slow_connection_loses_to_a_second_pod_and_its_endpoint_is_avoided_until_it_accepts_again()
    {
        var time = new FakeTimeProvider();
        var health = new EndpointHealth(time);
        var upstream = new Upstream([First, Other], [], isHttp2: false);
        using var pool = new UpstreamConnectionPool(time);
        SilentHost.Silence(_proxy.Pod.Server);

        var attempt = new UpstreamAttempt(upstream, First, null, canBeReplayed: false, health);
        var connecting = attempt.ConnectAsync(pool, time, default);
        time.Advance(UpstreamAttempt.SlowConnect);
        using var connection = await connecting;
        Assert.Equal(Other, attempt.Endpoint);
        Assert.All(Enumerable.Range(0, 10), _ => Assert.Equal(Other, upstream.Next(null, health)));
        Assert.Equal(First, new Upstream([First], [], isHttp2: false).Next(null, health));

        SilentHost.Restore(_proxy.Pod.Server);
        time.Advance(TimeSpan.FromSeconds(1));
        await Eventually.UntilAsync(() => First.Equals(upstream.Next(null, health)), () => "the endpoint's return");
    }

    [Fact]
    public async Task A_GET_on_a_pooled_connection_to_a_silent_host_is_served_by_another_pod()
    {
        var (client, pod) = await PoolAConnectionAsync();
        SilentHost.Silence(pod.Socket);
        SilentHost.Silence(_proxy.Pod.Server);
        RouteToBoth();

        // One of the two goes to the silent host first.
        await client.SendAsync(Get + Get);
        using var other = await RawPeer.AcceptAsync(_other);
        for (var request = 0; request < 2; request++)
        {
            await other.ReadHeadAsync();
            await other.SendAsync(Ok);
            Assert.StartsWith("HTTP/1.1 200", await client.ReadHeadAsync());
        }
    }

    [Fact]
    public void A_request_that_may_have_been_processed_or_has_no_other_pod_keeps_waiting()
    {
        var health = new EndpointHealth(new FakeTimeProvider());
        var both = new Upstream([First, Other], [], isHttp2: false);
        var alone = new Upstream([First], [], isHttp2: false);
        Assert.False(new UpstreamAttempt(both, First, null, canBeReplayed: false, health).OnSilent());
        Assert.True(health.IsAvoided(First));
        Assert.False(new UpstreamAttempt(alone, First, null, canBeReplayed: true, health).OnSilent());
    }

    [Fact]
    public async Task A_silent_host_is_reported_and_its_connection_survives_unless_it_is_given_up()
    {
        using var socket = await UpstreamConnection.ConnectAsync(First, default);
        using var pod = await RawPeer.AcceptAsync(_proxy.Pod);
        SilentHost.Silence(pod.Socket);
        var reported = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await socket.SendAsync(System.Text.Encoding.ASCII.GetBytes(Post));
        using var watch = new SilenceWatch(() => socket, OnSilent, TimeProvider.System);

        await reported.Task.OrTimeoutAsync();
        SilentHost.Restore(pod.Socket);

        Assert.StartsWith("POST", await pod.ReadHeadAsync());
        Assert.False(watch.HasAborted);

        bool OnSilent()
        {
            reported.TrySetResult();
            return false;
        }
    }

    private async Task<(RawPeer Client, RawPeer Pod)> PoolAConnectionAsync()
    {
        var (client, pod, _) = await _proxy.ForwardAsync(Get);
        await pod.SendAsync(Ok);
        await client.ReadHeadAsync();
        return (client, pod);
    }

    private void RouteToBoth() => _proxy.Forwarder.Routes = IngressProxyTests.RoutesTo(
        IngressProxyTests.SliceOf("one", 1, First.Port), IngressProxyTests.SliceOf("one", 1, Other.Port));
}
