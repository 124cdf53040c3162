using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;

namespace ControlPlane.Platform;

/// <summary>Whether requests honor <c>HTTPS_PROXY</c> and the related variables.</summary>
internal enum ProxyPolicy
{
    /// <summary>For pods, peers and local sockets.</summary>
    Direct,

    /// <summary>For servers that may be outside the host's network.</summary>
    FromEnvironment,
}

/// <summary>Creates every HTTP client handler.</summary>
internal static class HttpHandlers
{
    /// <summary>Returns a handler that stores no cookies and follows no redirects.</summary>
    /// <param name="trust">
    /// From <c>ClientTls</c>, or with a chain policy from <c>Trust</c>. The handler owns it. If it trusts the system's
    /// roots, set its validation callback before this call.
    /// </param>
    /// <param name="configure">Sets timeouts, pooling, the connect callback and the like.</param>
    public static SocketsHttpHandler Create(
        SslClientAuthenticationOptions trust, ProxyPolicy proxy, Action<SocketsHttpHandler>? configure = null)
    {
        // By default, a TLS handshake downloads from any URL in the peer's certificate.
        if (trust.CertificateChainPolicy is not { DisableCertificateDownloads: true })
        {
            throw new ArgumentException("set a chain policy that disables certificate downloads", nameof(trust));
        }

        if (trust.CertificateChainPolicy.TrustMode == X509ChainTrustMode.System && SystemRoots.Deferred is { } roots)
        {
            trust.RemoteCertificateValidationCallback = roots.CreateCallback(trust.RemoteCertificateValidationCallback);
        }

        var handler = new SocketsHttpHandler
        {
            SslOptions = trust,
            UseProxy = proxy == ProxyPolicy.FromEnvironment,
            UseCookies = false,
            AllowAutoRedirect = false,

            // Each handler adds observable instruments to its meter, and the default one keeps them until the process
            // exits. Many of our handlers serve a single request, and nothing exports these metrics.
            MeterFactory = DisabledMeterFactory.Instance,
        };
        configure?.Invoke(handler);
        var connect = handler.ConnectCallback
            ?? ((context, cancellationToken) => DialAsync(context, configure: null, cancellationToken));
        handler.ConnectCallback = async (context, cancellationToken) =>
            RequireConnected(await connect(context, cancellationToken));
        return handler;
    }

    /// <summary>Opens a TCP connection, as a handler does by default.</summary>
    /// <param name="configure">Sets options of the connected socket.</param>
    public static async ValueTask<Stream> DialAsync(
        SocketsHttpConnectionContext context, Action<Socket>? configure, CancellationToken cancellationToken)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(context.DnsEndPoint, cancellationToken);
            configure?.Invoke(socket);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Returns the <c>Host</c> header for one of the cluster's own servers. .NET resumes no TLS session with an IP
    /// address, so that is replaced with a name that the cluster's CA issues to all servers and only to them.
    /// </summary>
    public static string ResumableHostOf(Uri server) =>
        server.HostNameType == UriHostNameType.Dns ? server.Authority : "kubernetes.default.svc";

    /// <summary>Returns the policy for servers that a user has configured. A proxy cannot reach our loopback.</summary>
    public static ProxyPolicy ProxyFor(params IEnumerable<Uri> servers) =>
        servers.All(server => server.IsLoopback) ? ProxyPolicy.Direct : ProxyPolicy.FromEnvironment;

    // The handler reads the peer's address after the callback, and throws a bare SocketException if the peer has reset
    // the connection by then. Read here, the address is cached, and a failure becomes an HttpRequestException.
    private static Stream RequireConnected(Stream stream)
    {
        try
        {
            _ = (stream as NetworkStream)?.Socket.RemoteEndPoint;
            return stream;
        }
        catch (SocketException)
        {
            stream.Dispose();
            throw;
        }
    }
}
