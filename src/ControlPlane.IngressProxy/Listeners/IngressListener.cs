using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using ControlPlane.IngressProxy.Messages;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.IngressProxy.Listeners;

/// <summary>One port of the proxy, whose address can change. Only <see cref="Share"/> is thread-safe.</summary>
/// <param name="certificateFor">Selects the certificate for an SNI name. Null for plain HTTP.</param>
internal sealed class IngressListener(
    RequestDelegate handler, Func<string, SslStreamCertificateContext?>? certificateFor, TimeProvider time)
    : IAsyncDisposable
{
    // The time for which requests in flight may continue after the port has closed. Short, since a DaemonSet replaces a
    // deleted pod only after it has exited.
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(10);

    // After a handover, the time for which a connection without a request stays open. One may be on its way.
    private static readonly TimeSpan IdleGracePeriod = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private readonly PortGuard _guard = new(time);
    private volatile Running? _running;
    private volatile bool _isDraining;
    private IPEndPoint? _requested;
    private int _connectionCount;

    /// <summary>Gets the listening socket of another proxy for a key of <see cref="Share"/>, or null.</summary>
    public Func<string, CancellationToken, Task<Socket?>>? Inherit { get; init; }

    /// <summary>Whether a peer may send a PROXY protocol header. Asked for each connection.</summary>
    public Func<IPAddress, bool> IsTcpBalancer { get; init; } = _ => false;

    /// <summary>The address with the actual port, or the requested one while <see cref="Error"/> is set.</summary>
    public IPEndPoint Address { get; private set; } = new(IPAddress.Any, 0);

    /// <summary>The reason why the requested port is not open, or null.</summary>
    public string? Error { get; private set; }

    public bool IsListening => _running is not null;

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
        var isNew = !requested.Equals(_requested);
        if (IsListening && !isNew) return;
        await DisposeAsync();
        Address = _requested = requested;
        var key = $"{(certificateFor is null ? "http" : "https")}://{requested}";
        var socket = isNew && Inherit is not null ? await Inherit(key, cancellationToken) : null;
        if (socket is null && (Error = _guard.Check(requested, SocketType.Stream)) is not null) return;
        try
        {
            socket ??= SharedListener.Listen(requested);
        }
        catch (SocketException error)
        {
            Error = $"cannot listen on {requested}: {error.Message}";
            return;
        }

        var transport = new SharedListener(socket, time);
        Address = (IPEndPoint)transport.EndPoint;
        _isDraining = false;
        _running = new(key, transport, Build(transport));
        await _running.Server.StartAsync(CancellationToken.None);
    }

    /// <summary>Calls the action with the listening socket if it has this protocol and requested address.</summary>
    public void Share(string key, Action<Socket> action)
    {
        if (_running is { } running && running.Key == key) running.Transport.Share(action);
    }

    /// <summary>Leaves the port to a successor, and waits without a limit for the open requests to finish.</summary>
    public async Task DrainAsync()
    {
        if (_running is not { } running) return;
        _isDraining = true;
        await running.Transport.UnbindAsync();
        var started = time.GetTimestamp();
        do await Task.Delay(PollInterval, time);
        while (Volatile.Read(ref _connectionCount) > 0 && time.GetElapsedTime(started) < IdleGracePeriod);
        await running.Server.StopAsync();
    }

    public async ValueTask DisposeAsync()
    {
        if (_running is not { } running) return;
        _running = null;
        using var timeout = new CancellationTokenSource(DrainTimeout, time);
        await running.Server.StopAsync(timeout.Token);
        await running.Server.DisposeAsync();
    }

    private static IPEndPoint? Parse(string address)
    {
        if (ushort.TryParse(address.TrimStart(':'), out var port)) return new(IPAddress.Any, port);
        return IPEndPoint.TryParse(address, out var parsed) && address.EndsWith($":{parsed.Port}") ? parsed : null;
    }

    private WebApplication Build(SharedListener transport)
    {
        var builder = WebServers.CreateBuilder(NullLoggerFactory.Instance, Timeout.InfiniteTimeSpan, kestrel =>
        {
            ProxyLimits.Apply(kestrel);
            kestrel.Listen(transport.EndPoint, Configure);
        });
        builder.Services.RemoveAll<IConnectionListenerFactory>().AddSingleton<IConnectionListenerFactory>(transport);
        var server = builder.Build();
        server.Run(context => context.Features.Get<Http1Client>()?.HandleAsync(context, handler) ?? handler(context));
        return server;
    }

    private void Configure(ListenOptions options)
    {
        options.Protocols = certificateFor is null ? HttpProtocols.Http1 : HttpProtocols.Http1AndHttp2;
        options.Use(next => async connection =>
        {
            Interlocked.Increment(ref _connectionCount);
            try
            {
                await next(connection);
            }
            finally
            {
                Interlocked.Decrement(ref _connectionCount);
            }
        });
        options.Use(next => connection => connection.RemoteEndPoint is IPEndPoint peer && IsTcpBalancer(peer.Address)
            ? ProxyProtocol.ServeAsync(connection, next, time) : next(connection));
        if (certificateFor is not null)
        {
            options.UseHttps(new TlsHandshakeCallbackOptions
            {
                HandshakeTimeout = ProxyLimits.HandshakeTimeout,
                OnConnection = hello => ValueTask.FromResult(new SslServerAuthenticationOptions
                {
                    ServerCertificateContext = certificateFor(ServerNames.AsSent(hello.ClientHelloInfo.ServerName))
                        ?? throw new AuthenticationException("no Ingress has a certificate for this name"),
                }),
            });
        }

        options.Use(next => connection =>
            connection.Features.Get<ISslStreamFeature>()?.SslStream.NegotiatedApplicationProtocol
                == SslApplicationProtocol.Http2
                ? next(connection) : Http1Client.ServeAsync(connection, next, () => _isDraining));
    }

    private sealed record Running(string Key, SharedListener Transport, WebApplication Server);
}
