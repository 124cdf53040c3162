using System.Net;
using System.Security.Cryptography.X509Certificates;
using ControlPlane.Replica;

namespace ControlPlane.Etcd.Hosting;

/// <summary>The settings of the port that speaks etcd's protocol.</summary>
public sealed record EtcdHostOptions
{
    /// <summary>The address to listen on; port 0 is any free port.</summary>
    public required IPEndPoint Listen { get; init; }

    /// <summary>Null: every client that reaches the port reads and writes everything.</summary>
    public EtcdTls? Tls { get; init; }

    /// <summary>URLs that clients are told for this member; null: the address it listens on.</summary>
    public IReadOnlyList<string>? AdvertisedUrls { get; init; }

    /// <summary>Tells the other members' clients of this one through the store (one small key a member), so that
    /// <c>etcdctl --cluster</c> finds them all.</summary>
    public bool PublishesUrls { get; init; }

    /// <summary>Whether the members speak TLS among each other; only told to clients.</summary>
    public bool HasSecurePeers { get; init; }

    /// <summary>Time between two progress notices to a watch that asked for them; etcd's default. Too long: a client
    /// that was cut off must list again, when the revision that it knows was compacted meanwhile.</summary>
    public TimeSpan ProgressInterval { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Time that open calls may go on after a stop.</summary>
    public TimeSpan DrainPatience { get; init; } = TimeSpan.FromSeconds(2);

    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;
}

/// <param name="Certificate">The server's.</param>
/// <param name="Authority">Must have issued the certificate of each client.</param>
/// <param name="MayConnect">Decides whether a client with such a certificate may connect; it may do everything then.
/// </param>
public sealed record EtcdTls(
    RenewableCertificate Certificate, X509Certificate2 Authority, Func<X509Certificate2, bool> MayConnect);
