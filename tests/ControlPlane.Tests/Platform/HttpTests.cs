using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Net;
using System.Net.Sockets;
using ControlPlane.Client.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.Platform;

public sealed class HttpTests
{
    [Fact]
    public void A_handler_requires_a_trust_that_downloads_nothing()
    {
        Assert.Throws<ArgumentException>(() => HttpHandlers.Create(new(), ProxyPolicy.Direct));
        Assert.Throws<ArgumentException>(
            () => HttpHandlers.Create(new() { CertificateChainPolicy = new() }, ProxyPolicy.Direct));
        using var handler = HttpHandlers.Create(ClientTls.TrustingSystemRoots(), ProxyPolicy.Direct);
        Assert.Equal((false, false, false), (handler.UseProxy, handler.UseCookies, handler.AllowAutoRedirect));
    }

    [Fact]
    public async Task A_handler_leaves_no_instrument_in_the_process()
    {
        // The listener also sees existing instruments, and those of concurrent tests.
        var isOurs = new AsyncLocal<bool>();
        var published = new ConcurrentQueue<string>();
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (isOurs.Value && instrument.Name.StartsWith("http.client.")) published.Enqueue(instrument.Name);
        };
        listener.Start();
        isOurs.Value = true;

        // A handler creates its instruments at its first request.
        var handler = HttpHandlers.Create(ClientTls.TrustingSystemRoots(), ProxyPolicy.Direct);
        handler.ConnectCallback = (_, _) => throw new IOException("there is no server");
        using var http = new HttpClient(handler);
        await Assert.ThrowsAsync<HttpRequestException>(() => http.GetAsync("http://localhost"));

        Assert.Empty(published);
    }

    [Fact]
    public async Task A_reset_right_after_connecting_is_a_connection_error()
    {
        using var server = PortGuard.Bind(new(IPAddress.Loopback, 0), SocketType.Stream);
        server.Listen();
        using var http = new HttpClient(HttpHandlers.Create(ClientTls.TrustingSystemRoots(), ProxyPolicy.Direct,
            handler => handler.ConnectCallback = (context, token) => HttpHandlers.DialAsync(context, Reset, token)));

        var error = await Assert.ThrowsAsync<HttpRequestException>(
            () => http.GetAsync($"http://{server.LocalEndPoint}"));

        Assert.Equal(HttpRequestError.ConnectionError, error.HttpRequestError);

        void Reset(Socket client)
        {
            server.Accept().Close(timeout: 0);
            Assert.True(client.Poll(TimeSpan.FromSeconds(30), SelectMode.SelectRead));
        }
    }

    [Fact]
    public async Task A_taken_port_is_recognized_by_its_error_code()
    {
        using var other = PortGuard.Bind(new(IPAddress.Loopback, 0), SocketType.Stream);
        other.Listen();
        await using var app = WebServers.CreateBuilder(
            NullLoggerFactory.Instance, TimeSpan.Zero, kestrel => kestrel.Listen(other.LocalEndPoint!)).Build();
        Assert.True(WebServers.IsPortInUse(await Assert.ThrowsAsync<IOException>(() => app.StartAsync())));
        Assert.False(WebServers.IsPortInUse(new IOException("the file is in use")));
    }
}
