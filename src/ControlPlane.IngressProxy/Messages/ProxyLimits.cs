using System.Text;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace ControlPlane.IngressProxy.Messages;

/// <summary>The sizes and timeouts of the proxy, which the ingress guide lists.</summary>
internal static class ProxyLimits
{
    // Above the defaults of common servers, so that the pod's own limits decide.
    public const int TargetSizeMaxBytes = 64 * 1024, HeadersSizeMaxBytes = 128 * 1024, HeaderCountMax = 1000;

    /// <summary>The pods that are tried for one request.</summary>
    public const int AttemptsMax = 4;

    /// <summary>How often pods may take one request and drop it. Bounds the pods that a request can crash.</summary>
    public const int DropsMax = 2;

    /// <summary>An app gets a streamed request body of up to this size with its length.</summary>
    public const int BufferedBodyMaxBytes = 1024 * 1024;

    /// <summary>Such a body needs a permit to be buffered beyond this size.</summary>
    public const int SmallBodyMaxBytes = 64 * 1024;

    /// <summary>The number of those permits. One HTTP/2 connection alone could make the proxy hold 100 MiB.</summary>
    public const int LargeBodiesMax = 128;

    /// <summary>How long the proxy waits for the end of such a body. It delays the start of a duplex stream.</summary>
    public static readonly TimeSpan BufferingTimeout = TimeSpan.FromSeconds(2);

    /// <summary>For all attempts to ask an authentication service.</summary>
    public static readonly TimeSpan AuthTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The time after which a request or tunnel is closed if no byte moves in either direction.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(10);

    public static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Replaces Kestrel's defaults, which suit an application and not a proxy.</summary>
    public static void Apply(KestrelServerOptions kestrel)
    {

        // An absolute request target overrides the Host header (RFC 9112, 3.2.2).
        kestrel.AllowHostHeaderOverride = true;

        // Latin-1 maps each byte to one character and back.
        kestrel.RequestHeaderEncodingSelector = kestrel.ResponseHeaderEncodingSelector = _ => Encoding.Latin1;
        var limits = kestrel.Limits;

        // Beyond these, Kestrel resets an HTTP/2 stream or connection, so they leave room for a 414 or 431.
        limits.MaxRequestLineSize = limits.Http2.MaxRequestHeaderFieldSize = 2 * HeadersSizeMaxBytes;
        limits.MaxRequestHeadersTotalSize = HeadersSizeMaxBytes;
        limits.MaxRequestHeaderCount = HeaderCountMax;
        limits.MaxRequestBodySize = null;
        limits.MaxRequestBufferSize = 1024 * 1024;
        limits.MaxResponseBufferSize = 64 * 1024;
        limits.RequestHeadersTimeout = TimeSpan.FromSeconds(60);

        // Longer than the 60 s of common balancers, so that the balancer closes first.
        limits.KeepAliveTimeout = TimeSpan.FromSeconds(130);

        // Streams may pause in either direction. IdleTimeout applies instead.
        limits.MinRequestBodyDataRate = limits.MinResponseDataRate = null;
        limits.MaxConcurrentConnections = limits.MaxConcurrentUpgradedConnections = null;
        limits.Http2.MaxStreamsPerConnection = 100;

        // A stream whose pod does not read must leave some of the connection's window to the others.
        limits.Http2.InitialStreamWindowSize = 768 * 1024;
        limits.Http2.InitialConnectionWindowSize = 4 * 1024 * 1024;
    }
}
