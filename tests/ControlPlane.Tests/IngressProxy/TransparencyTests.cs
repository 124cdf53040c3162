using System.Net;
using System.Net.Sockets;
using ControlPlane.IngressProxy.Listeners;
using ControlPlane.Tests.Agent;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.IngressProxy;

/// <summary>The bytes and their timing on both sides of the proxy.</summary>
public sealed class TransparencyTests : IAsyncDisposable
{
    private const string Get = "GET / HTTP/1.1\r\nHost: a.test\r\n", Post = "POST / HTTP/1.1\r\nHost: a.test\r\n";
    private const string Ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";

    private readonly RawProxy _proxy = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _proxy.DisposeAsync();

    [Theory]
    [InlineData("/a%2Fb/\u00c3\u00a9/%E9?q=\u00e9")]
    [InlineData("/a%252Fb/%41%3B/../c%0d%0a//d?%26")]
    public async Task The_pod_gets_the_clients_bytes_without_hop_by_hop_and_forged_headers(string target)
    {
        var sent = $"GET {target} HTTP/1.1\r\nHost: a.test\r\nz: 1\r\nACCEPT: b\r\n"
            + "Cookie: n=Jos\u00e9\r\nz: 2\r\n";
        var (_, _, head) = await _proxy.ForwardAsync(sent + "Connection: close, X-Hop, X-Real-IP\r\nX-Hop: 1\r\n"
            + "X-Forwarded-For: forged\r\nX_Forwarded_For: forged\r\nForwarded: forged\r\nKeep-Alive: 5\r\n\r\n");
        Assert.Equal(sent + "X-Forwarded-For: 127.0.0.1\r\nX-Real-IP: 127.0.0.1\r\nX-Forwarded-Proto: http\r\n"
            + $"X-Forwarded-Host: a.test\r\nX-Forwarded-Port: {_proxy.Listener.Address.Port}", head);
    }

    [Theory]
    [InlineData("127.0.0.0/8", "6.6.6.6, 1.2.3.4, 127.0.0.2, 127.0.0.1", "1.2.3.4", "https")]
    [InlineData("127.0.0.1/32", "6.6.6.6, 1.2.3.4, 127.0.0.2, 127.0.0.1", "127.0.0.2", "https")]
    [InlineData("10.0.0.0/8", "127.0.0.1", "127.0.0.1", "http")]
    public async Task Only_a_trusted_proxy_can_name_the_client(string range, string chain, string client, string scheme)
    {
        _proxy.Forwarder.Forwarded = new([IPNetwork.Parse(range)], []);
        var (_, _, head) = await _proxy.ForwardAsync(Get + "X-Forwarded-For: 6.6.6.6, 1.2.3.4\r\nX-Real-IP: forged\r\n"
            + "X-Forwarded-For: 127.0.0.2\r\nX-Forwarded-Proto: https\r\nX_Forwarded_Proto: forged\r\n\r\n");
        Assert.Contains($"\r\nX-Forwarded-For: {chain}\r\nX-Real-IP: {client}\r\n", head);
        Assert.Contains($"\r\nX-Forwarded-Proto: {scheme}\r\n", head);
        Assert.EndsWith($"Port: {(scheme == "https" ? 443 : _proxy.Listener.Address.Port)}", head);
        Assert.DoesNotContain("forged", head);
    }

    [Fact]
    public async Task A_request_without_a_host_gets_the_proxys_address()
    {
        var (_, _, head) = await _proxy.ForwardAsync("OPTIONS / HTTP/1.0\r\n\r\n");
        Assert.StartsWith($"OPTIONS / HTTP/1.1\r\nHost: {_proxy.Listener.Address}\r\n", head);
    }

    [Fact]
    public async Task Pipelined_requests_keep_their_bodies_even_if_those_look_like_requests()
    {
        const string Body = "GET /\u00e9 HTTP/1.1\r\n\r\n";
        var (client, pod, head) = await _proxy.ForwardAsync($"{Post}Content-Length: {Body.Length}\r\n\r\n{Body}\r\n"
            + $"PUT /\u00e8 HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n{Body.Length:x}\r\n{Body}\r\n"
            + "0\r\n\r\nGET /\u00e7 HTTP/1.1\r\nHost: a\r\n\r\n");
        foreach (var next in (string[])["PUT /\u00e8 ", "GET /\u00e7 "])
        {
            Assert.Equal(Body, await pod.ReadBodyAsync(head));
            await pod.SendAsync("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nok");
            Assert.Equal("ok", await client.ReadBodyAsync(await client.ReadHeadAsync()));
            pod.Dispose();
            pod = await RawPeer.AcceptAsync(_proxy.Pod);
            Assert.StartsWith(next, head = await pod.ReadHeadAsync());
        }

        pod.Dispose();
    }

    [Fact]
    public async Task A_connection_to_a_pod_is_reused_and_replaced_if_the_pod_closes_it()
    {
        var (client, pod, _) = await _proxy.ForwardAsync($"{Get}\r\n");
        await pod.SendAsync(Ok);
        await client.ReadUntilAsync("\r\n\r\nok");
        await client.SendAsync($"{Get}\r\n");
        await pod.ReadHeadAsync();
        pod.Dispose();
        using var second = await RawPeer.AcceptAsync(_proxy.Pod);
        await second.ReadHeadAsync();
        await second.SendAsync(Ok);
        Assert.StartsWith("HTTP/1.1 200 OK", await client.ReadHeadAsync());
    }

    [Fact]
    public async Task An_idle_connection_that_is_too_old_for_a_POST_does_not_occupy_the_pod()
    {
        var time = new FakeTimeProvider();
        await using var proxy = new RawProxy(time);
        var (client, pod, _) = await proxy.ForwardAsync($"{Get}\r\n");
        await pod.SendAsync(Ok);
        await client.ReadUntilAsync("\r\n\r\nok");

        // The proxy reads the next request of a connection only after it has pooled the pod's.
        await client.SendAsync("GET /\u007f HTTP/1.1\r\nHost: a.test\r\n\r\n");
        Assert.StartsWith("HTTP/1.1 400", await client.ReadHeadAsync());
        time.Advance(TimeSpan.FromSeconds(2));
        await proxy.ForwardAsync($"{Post}Content-Length: 0\r\n\r\n");
        Assert.Equal("", await pod.ReadAsync());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_early_response_arrives_while_the_body_is_being_sent(bool podCloses)
    {
        var (client, pod, _) = await _proxy.ForwardAsync($"{Post}Content-Length: 20000000\r\n\r\n");
        var upload = client.SendAsync(new('x', 20_000_000));
        await pod.ReadAsync(1);
        await pod.SendAsync("HTTP/1.1 413 Too Large\r\nContent-Length: 2\r\n\r\nno");
        if (podCloses) pod.Dispose();
        var head = await client.ReadHeadAsync();
        Assert.StartsWith("HTTP/1.1 413 Too Large", head);
        Assert.Equal("no", await client.ReadBodyAsync(head));
        client.Dispose();
        await Task.WhenAny(upload);
    }

    [Fact]
    public async Task Headers_and_chunks_are_not_held_back_in_either_direction()
    {
        var (client, pod, _) = await _proxy.ForwardAsync($"{Post}Transfer-Encoding: chunked\r\n\r\n");
        await pod.SendAsync("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n");
        await client.ReadHeadAsync();
        foreach (var chunk in (string[])["1\r\na\r\n", "1\r\nb\r\n", "0\r\n\r\n"])
        {
            await client.SendAsync(chunk);
            Assert.Equal(chunk, await pod.ReadAsync(chunk.Length));
            await pod.SendAsync(chunk);
            Assert.Equal(chunk, await client.ReadAsync(chunk.Length));
        }
    }

    [Fact]
    public async Task A_half_close_reaches_the_pod_and_the_response_reaches_the_client()
    {
        var client = await _proxy.SendAsync($"{Post}Content-Length: 4\r\n\r\nbody");
        client.Socket.Shutdown(SocketShutdown.Send);
        using var pod = await RawPeer.AcceptAsync(_proxy.Pod);
        Assert.EndsWith("\r\n\r\nbody", await pod.ReadAsync());
        await pod.SendAsync(Ok);
        Assert.EndsWith("\r\n\r\nok", await client.ReadAsync());
    }

    [Fact]
    public async Task A_stream_ends_when_its_client_is_gone_even_if_the_pod_ignores_that()
    {
        var (client, pod, _) = await _proxy.ForwardAsync($"{Get}\r\n");
        await pod.SendAsync("HTTP/1.1 200 OK\r\n\r\n");
        await client.ReadHeadAsync();
        client.Dispose();
        await TestAgent.UntilAsync(
            () => Record.Exception(() => pod.Socket.Send("event"u8)) is SocketException, () => "still streaming");
    }

    [Fact]
    public async Task The_last_bytes_of_a_body_are_not_held_back()
    {
        var (client, pod, _) = await _proxy.ForwardAsync($"{Get}\r\n");
        await pod.SendAsync(Ok[..^1]);
        await client.ReadUntilAsync("\r\n\r\no");
        await pod.SendAsync("k");
        Assert.Equal("k", await client.ReadAsync(1));
    }

    [Fact]
    public async Task A_transfer_has_no_minimum_rate()
    {
        await using var listener = new IngressListener(context =>
        {
            var upload = context.Features.Get<IHttpMinRequestBodyDataRateFeature>()!.MinDataRate;
            var download = context.Features.Get<IHttpMinResponseDataRateFeature>()!.MinDataRate;
            context.Response.StatusCode = (upload ?? download) is null ? 200 : 408;
            return Task.CompletedTask;
        }, null, TimeProvider.System);
        await listener.ListenAsync("127.0.0.1:0", Token);
        using var client = await RawPeer.ConnectAsync(listener.Address);
        await client.SendAsync($"{Get}\r\n");
        Assert.StartsWith("HTTP/1.1 200", await client.ReadHeadAsync());
    }

    [Fact]
    public async Task The_pod_decides_whether_the_client_should_continue()
    {
        var (client, pod, head) = await _proxy.ForwardAsync($"{Post}Expect: 100-continue\r\nContent-Length: 1\r\n\r\n");
        await pod.SendAsync("HTTP/1.1 100 Continue\r\n\r\n");
        Assert.Equal("HTTP/1.1 100 Continue", await client.ReadHeadAsync());
        await client.SendAsync("x");
        Assert.Equal("x", await pod.ReadBodyAsync(head));
    }

    [Fact]
    public async Task Any_protocol_but_h2c_can_be_tunneled()
    {
        var (client, pod, head) = await _proxy.ForwardAsync($"{Get}Connection: Upgrade\r\nUpgrade: tcp\r\n\r\n");
        Assert.EndsWith("Upgrade: tcp\r\nConnection: Upgrade", head);
        await pod.SendAsync("HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\nhello");
        Assert.Contains("Upgrade: tcp", await client.ReadHeadAsync());
        await client.SendAsync("\u00ff\n");
        client.Socket.Shutdown(SocketShutdown.Send);
        Assert.Equal("\u00ff\n", await pod.ReadAsync());
        await pod.SendAsync(", bye");
        pod.Dispose();
        Assert.Equal("hello, bye", await client.ReadAsync());

        (_, _, head) = await _proxy.ForwardAsync($"{Get}Connection: Upgrade\r\nUpgrade: tcp, h2c\r\n\r\n");
        Assert.DoesNotContain("Upgrade", head);
    }

    [Theory]
    [InlineData("HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nok")]
    [InlineData("HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n")]
    [InlineData("HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip\r\n\r\n")]
    [InlineData("HTTP/1.1 200 OK\r\nA: b\r\n folded\r\n\r\n")]
    [InlineData("HTTP/1.1 200 OK\r\nA: b\u0001\r\n\r\n")]
    [InlineData("HTTP/1.1 101 Unasked\r\n\r\n")]
    [InlineData("SSH-2.0\r\n")]
    public async Task A_malformed_response_is_a_502(string response)
    {
        var (client, pod, _) = await _proxy.ForwardAsync($"{Get}\r\n");
        await pod.SendAsync(response);
        Assert.StartsWith("HTTP/1.1 502 Bad Gateway", await client.ReadHeadAsync());
    }

    [Fact]
    public async Task A_truncated_message_never_looks_complete()
    {
        var (client, pod, _) = await _proxy.ForwardAsync($"{Get}\r\n");
        await pod.SendAsync("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n");
        var head = await client.ReadHeadAsync();
        pod.Dispose();
        Assert.True(await Record.ExceptionAsync(() => client.ReadBodyAsync(head)) is SocketException or IOException);

        (client, pod, head) = await _proxy.ForwardAsync($"{Post}Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n");
        client.Dispose();
        Assert.True(await Record.ExceptionAsync(() => pod.ReadBodyAsync(head)) is SocketException or IOException);
    }

    [Theory]
    [InlineData(64 * 1024, 0, 414)]
    [InlineData(0, 128 * 1024, 431)]
    public async Task A_request_beyond_a_limit_is_rejected(int targetSize, int headerSize, int status)
    {
        string RequestOf(int slack) => $"GET /{new string('a', Math.Max(0, targetSize - slack))} HTTP/1.1\r\n"
            + $"Host: a\r\nA: {new string('a', Math.Max(0, headerSize - slack))}\r\n\r\n";
        await _proxy.ForwardAsync(RequestOf(slack: 20));
        Assert.StartsWith($"HTTP/1.1 {status}", await (await _proxy.SendAsync(RequestOf(slack: 0))).ReadHeadAsync());
    }

    [Fact]
    public async Task A_path_that_is_expensive_to_normalize_is_rejected()
    {
        string RequestOf(int size) => $"GET {"/a//%2F\\/.;#".PadRight(size, '/')} HTTP/1.1\r\nHost: a\r\n\r\n";
        await _proxy.ForwardAsync(RequestOf(4096));
        Assert.StartsWith("HTTP/1.1 414", await (await _proxy.SendAsync(RequestOf(4097))).ReadHeadAsync());
    }

    [Fact]
    public async Task A_silent_pod_times_out_after_ten_minutes()
    {
        var time = new FakeTimeProvider();
        await using var proxy = new RawProxy(time);
        var (client, _, _) = await proxy.ForwardAsync($"{Get}\r\n");
        time.Advance(TimeSpan.FromMinutes(10));
        Assert.StartsWith("HTTP/1.1 504", await client.ReadHeadAsync());
    }

    [Fact]
    public async Task A_port_with_only_closed_connections_is_free()
    {
        var (client, pod, _) = await _proxy.ForwardAsync($"{Get}Connection: close\r\n\r\n");
        await pod.SendAsync(Ok);
        await client.ReadAsync();
        client.Dispose();
        await _proxy.Listener.DisposeAsync();
        Assert.Null(new PortGuard(TimeProvider.System).Check(_proxy.Listener.Address, SocketType.Stream));
    }

    [Fact]
    public async Task A_successor_gets_the_port_while_open_requests_finish()
    {
        var (client, pod, _) = await _proxy.ForwardAsync($"{Get}\r\n");
        var node = $"{Guid.NewGuid()}";
        await using var offer =
            new PortHandover(node, "old", [_proxy.Listener], TimeProvider.System, NullLogger.Instance);
        offer.Offer();
        await using var request = new PortHandover(node, "new", [], TimeProvider.System, NullLogger.Instance);
        Assert.Null(await request.RequestAsync("https://127.0.0.1:0", Token));
        await using var successor = new IngressListener(_ => Task.CompletedTask, null, TimeProvider.System)
        {
            Inherit = request.RequestAsync,
        };
        await successor.ListenAsync("127.0.0.1:0", Token);
        Assert.Equal(_proxy.Listener.Address, successor.Address);

        var drained = _proxy.Listener.DrainAsync();
        await pod.SendAsync(Ok);
        Assert.Matches("(?s)Connection: close.*ok$", await client.ReadAsync());
        await drained;
        using var next = await RawPeer.ConnectAsync(successor.Address);
        await next.SendAsync($"{Get}\r\n");
        Assert.StartsWith("HTTP/1.1 200", await next.ReadHeadAsync());
    }
}
