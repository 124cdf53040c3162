using System.Net;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Replica;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Etcd.Hosting;

/// <summary>Settings for the etcd endpoint.</summary>
public sealed record EtcdHostOptions
{
    /// <summary>The address to listen on. Port 0 selects a free port.</summary>
    public required IPEndPoint Listen { get; init; }

    /// <summary>The TLS settings. If null, any client that can reach the port has full read and write access.</summary>
    public EtcdTls? Tls { get; init; }

    /// <summary>The client URLs advertised for this member. Defaults to the listening address.</summary>
    public IReadOnlyList<string>? AdvertisedUrls { get; init; }

    /// <summary>
    /// True to publish this member's client URLs in the store (one small key per member), so that <c>etcdctl
    /// --cluster</c> finds all members.
    /// </summary>
    public bool PublishesUrls { get; init; }

    /// <summary>True if members use TLS between each other. Affects only the peer URLs reported to clients.</summary>
    public bool HasSecurePeers { get; init; }

    /// <summary>
    /// The interval between watch progress notifications, with etcd's default. If too long, a disconnected client must
    /// relist because its last known revision was compacted.
    /// </summary>
    public TimeSpan ProgressInterval { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>The time that in-flight calls may continue during shutdown.</summary>
    public TimeSpan DrainTimeout { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>Serves <c>/metrics</c>. If null, that path is not found.</summary>
    public RequestDelegate? Metrics { get; init; }

    /// <summary>Receives every call, on any thread. Optional.</summary>
    public Action<AuditedCall>? Audit { get; init; }

    public ILogger Logger { get; init; } = NullLogger.Instance;

    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;
}

/// <param name="Certificate">The server certificate.</param>
/// <param name="Trust">Judges client certificates, also those of open connections.</param>
/// <param name="MayConnect">Authorizes a client certificate. An authorized client has full access.</param>
public sealed record EtcdTls(
    RenewableCertificate Certificate, CertificateTrust Trust, Func<X509Certificate2, bool> MayConnect);
