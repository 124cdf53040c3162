using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Text;
using ControlPlane.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace ControlPlane.IngressProxy;

/// <summary>One port of the proxy, which can move to another address. Not thread-safe.</summary>
/// <param name="certificateFor">Selects the certificate for an SNI name. Null for plain HTTP.</param>
internal sealed class IngressListener(
    RequestDelegate handler, Func<string, SslStreamCertificateContext?>? certificateFor, TimeProvider time)
    : IAsyncDisposable
{
    // The time for which requests in flight may continue after the port has closed.
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(10);

    private readonly PortGuard _guard = new(time);
    private WebApplication? _server;
    private IPEndPoint? _requested;

    /// <summary>The address with the actual port, or the requested one while <see cref="Error"/> is set.</summary>
    public IPEndPoint Address { get; private set; } = new(IPAddress.Any, 0);

    /// <summary>The reason why the port is not open, or null.</summary>
    public string? Error { get; private set; }

    /// <summary>Listens on an address unless it already does. A failure is reported in <see cref="Error"/>.</summary>
    /// <param name="address"><c>IP:PORT</c>, or only a port for all IPv4 addresses.</param>
    public async Task ListenAsync(string address, CancellationToken cancellationToken)
    {
        if (Parse(address) is not { } requested)
        {
            // A typo must not take down a port that is serving.
            Error = $"the listen address \"{address}\" is not IP:PORT";
            return;
        }

        Error = null;
        if (_server is not null && requested.Equals(_requested)) return;
        await DisposeAsync();
        Address = _requested = requested;
        if ((Error = _guard.Check(requested, SocketType.Stream)) is not null) return;
        _server = Build(requested);
        try
        {
            await _server.StartAsync(cancellationToken);
            Address = new(requested.Address, new Uri(_server.Urls.Single()).Port);
        }
        catch (Exception error) when (error is IOException or SocketException)
        {
            Error = $"cannot listen on {requested}: {error.Message}";
            await DisposeAsync();
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_server is null) return;
        using var timeout = new CancellationTokenSource(DrainTimeout, time);
        await _server.StopAsync(timeout.Token);
        await _server.DisposeAsync();
        _server = null;
    }

    private static IPEndPoint? Parse(string address) =>
        ushort.TryParse(address.TrimStart(':'), out var port) ? new(IPAddress.Any, port)
        : IPEndPoint.TryParse(address, out var parsed) && address.EndsWith($":{parsed.Port}") ? parsed : null;

    private WebApplication Build(IPEndPoint address)
    {
        var builder = WebApplication.CreateEmptyBuilder(new() { ContentRootPath = "/" });
        builder.WebHost.UseKestrelCore().UseSockets(sockets =>
        {
            // The handler never blocks, so it can run on the thread that completed the I/O.
            sockets.UnsafePreferInlineScheduling = true;
            sockets.WaitForDataBeforeAllocatingBuffer = false;
        }).ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MaxRequestBodySize = null;
            kestrel.ResponseHeaderEncodingSelector = name => name == "Location" ? Encoding.UTF8 : Encoding.Latin1;
            kestrel.Listen(address, options =>
            {
                options.Protocols = certificateFor is null ? HttpProtocols.Http1 : HttpProtocols.Http1AndHttp2;
                if (certificateFor is null) return;
                options.UseHttps(new TlsHandshakeCallbackOptions
                {
                    OnConnection = hello => ValueTask.FromResult(new SslServerAuthenticationOptions
                    {
                        ServerCertificateContext = certificateFor(hello.ClientHelloInfo.ServerName ?? "")
                            ?? throw new AuthenticationException("no Ingress has a certificate for this name"),
                    }),
                });
            });
        });
        var server = builder.Build();
        server.Run(handler);
        return server;
    }
}
