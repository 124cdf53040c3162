using System.Net;
using System.Net.Sockets;
using ControlPlane.Harness;
using ControlPlane.IngressProxy.Messages;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.IngressProxy;

public sealed class StreamedBodyTests : IAsyncDisposable
{
    private const string Post = "POST /files HTTP/1.1\r\nHost: a.test\r\nTransfer-Encoding: chunked\r\n";

    private readonly FakeTimeProvider _time = new();
    private readonly RawProxy _proxy;

    public StreamedBodyTests()
    {
        _proxy = new RawProxy(_time);
        _proxy.ServeApp();
    }

    public ValueTask DisposeAsync() => _proxy.DisposeAsync();

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    [InlineData(ProxyLimits.BufferedBodyMaxBytes)]
    public async Task An_app_gets_a_short_body_with_its_length(int size)
    {
        var body = BodyOf(size);
        var (client, pod, head) = await _proxy.ForwardAsync($"{Post}\r\n{Chunked(body)}");
        Assert.Contains($"Content-Length: {size}", head.Split("\r\n"));
        Assert.DoesNotContain("Transfer-Encoding", head);
        Assert.Equal(body, await pod.ReadBodyAsync(head));

        // No stray byte follows the body, and both connections stay usable.
        await pod.SendAsync("HTTP/1.1 204 No Content\r\n\r\n");
        Assert.StartsWith("HTTP/1.1 204", await client.ReadHeadAsync());
        await client.SendAsync("GET /next HTTP/1.1\r\nHost: a.test\r\n\r\n");
        Assert.StartsWith("GET /next ", await pod.ReadHeadAsync());
    }

    [Theory]
    [InlineData("gunicorn")]
    [InlineData("WSGIServer/0.2 CPython/3.14.0")]
    public async Task A_longer_body_never_reaches_a_WSGI_server(string server)
    {
        var client = await _proxy.SendAsync($"{Post}\r\n{Chunked(BodyOf(ProxyLimits.BufferedBodyMaxBytes + 1))}");
        await RespondToProbeAsync(server);
        var head = await client.ReadHeadAsync();
        Assert.StartsWith("HTTP/1.1 411", head);
        Assert.Contains("send it with Content-Length", await client.ReadBodyAsync(head));
        Assert.False(_proxy.Pod.Pending());
    }

    [Fact]
    public async Task A_longer_body_reaches_any_other_server_whole()
    {
        var body = BodyOf(3 * ProxyLimits.BufferedBodyMaxBytes);
        var client = await _proxy.SendAsync($"{Post}\r\n");
        var upload = client.SendAsync(Chunked(body));
        await RespondToProbeAsync("uvicorn");
        using var pod = await RawPeer.AcceptAsync(_proxy.Pod);
        Assert.Equal(body, await pod.ReadBodyAsync(await pod.ReadHeadAsync()));
        await upload;
    }

    [Fact]
    public async Task A_pod_whose_response_has_ruled_out_WSGI_gets_no_probe()
    {
        var body = BodyOf(ProxyLimits.BufferedBodyMaxBytes + 1);
        var client = await VisitAsync("200 OK");
        await client.SendAsync($"{Post}\r\n{Chunked(body)}");
        using var pod = await RawPeer.AcceptAsync(_proxy.Pod);
        var head = await pod.ReadHeadAsync();
        Assert.StartsWith("POST /files ", head);
        Assert.Equal(body, await pod.ReadBodyAsync(head));
    }

    [Theory]
    [InlineData("200 OK\r\nServer: gunicorn")]
    [InlineData("400 Bad Request")]
    public async Task A_response_that_Gunicorn_may_have_sent_rules_nothing_out(string response)
    {
        var client = await VisitAsync(response);
        await client.SendAsync($"{Post}\r\n{Chunked(BodyOf(ProxyLimits.BufferedBodyMaxBytes + 1))}");
        await RespondToProbeAsync("gunicorn");
        Assert.StartsWith("HTTP/1.1 411", await client.ReadHeadAsync());
    }

    [Theory]
    [InlineData("")]
    [InlineData("no HEAD here\r\n")]
    public async Task A_server_that_cannot_handle_the_probe_still_gets_the_body(string response)
    {
        var body = BodyOf(ProxyLimits.BufferedBodyMaxBytes + 1);
        await _proxy.SendAsync($"{Post}\r\n{Chunked(body)}");
        using (var probed = await RawPeer.AcceptAsync(_proxy.Pod))
        {
            await probed.ReadHeadAsync();
            await probed.SendAsync(response);
        }

        using var pod = await RawPeer.AcceptAsync(_proxy.Pod);
        Assert.Equal(body, await pod.ReadBodyAsync(await pod.ReadHeadAsync()));
    }

    [Fact]
    public async Task A_retry_keeps_the_buffered_bytes_although_the_Service_has_switched_to_HTTP2()
    {
        using var other = new TcpListener(IPAddress.Loopback, 0);
        other.Start();
        var body = BodyOf(ProxyLimits.BufferedBodyMaxBytes + 1);
        var (_, probed, _) = await _proxy.ForwardAsync($"{Post}\r\n{Chunked(body)}");
        _proxy.ServeApp("h2c", ((IPEndPoint)other.LocalEndpoint).Port);
        probed.Socket.Close(timeout: 0);

        await RespondToProbeAsync("nginx", other);
        using var pod = await RawPeer.AcceptAsync(other);
        Assert.Equal(body, await pod.ReadBodyAsync(await pod.ReadHeadAsync()));
    }

    [Fact]
    public async Task A_slow_body_is_streamed_after_the_timeout()
    {
        var client = await _proxy.SendAsync($"{Post}Expect: 100-continue\r\n\r\n1\r\na\r\n");
        Assert.Equal("HTTP/1.1 100 Continue", await client.ReadHeadAsync());
        _time.Advance(ProxyLimits.BufferingTimeout);
        await RespondToProbeAsync("nginx");
        using var pod = await RawPeer.AcceptAsync(_proxy.Pod);
        Assert.DoesNotContain("Expect", await pod.ReadHeadAsync());
        Assert.Equal("1\r\na\r\n", await pod.ReadAsync(6));
        await client.SendAsync(Chunked("b"));
        Assert.Equal(Chunked("b"), await pod.ReadAsync(Chunked("b").Length));
        await pod.SendAsync("HTTP/1.1 204 No Content\r\n\r\n");
        Assert.StartsWith("HTTP/1.1 204", await client.ReadHeadAsync());
    }

    [Fact]
    public async Task A_truncated_body_does_not_reach_the_pod()
    {
        var client = await _proxy.SendAsync($"{Post}\r\n1\r\na\r\n");
        client.Socket.Shutdown(SocketShutdown.Send);
        await Eventually.BecomesAsync(() => Task.FromResult(_proxy.Forwarder.Apps.Flush()),
            text => text.Contains("the request body is malformed or incomplete"));
        Assert.False(_proxy.Pod.Pending());
    }

    [Fact]
    public async Task A_gRPC_stream_is_not_held_back()
    {
        var (_, _, head) = await _proxy.ForwardAsync($"{Post}Content-Type: application/grpc\r\n\r\n");
        Assert.Equal("PRI * HTTP/2.0", head);
    }

    private static string BodyOf(int size) =>
        new([.. Enumerable.Range(0, size).Select(index => (char)('a' + (index % 23)))]);

    private static string Chunked(string body) =>
        string.Concat(body.Chunk(50_000).Select(chunk => $"{chunk.Length:x}\r\n{new string(chunk)}\r\n")) + "0\r\n\r\n";

    private async Task<RawPeer> VisitAsync(string response)
    {
        var (client, pod, _) = await _proxy.ForwardAsync("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n");
        await pod.SendAsync($"HTTP/1.1 {response}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
        await client.ReadHeadAsync();
        return client;
    }

    private async Task RespondToProbeAsync(string server, TcpListener? listener = null)
    {
        using var pod = await RawPeer.AcceptAsync(listener ?? _proxy.Pod);
        Assert.StartsWith("HEAD / HTTP/1.1\r\nHost: a.test\r\n", await pod.ReadHeadAsync());
        await pod.SendAsync($"HTTP/1.1 404 Not Found\r\nServer: {server}\r\n\r\n");
    }
}
