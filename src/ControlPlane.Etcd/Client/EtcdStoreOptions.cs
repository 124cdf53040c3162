using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Etcd.Client;

/// <summary>Settings for a store on an external etcd cluster.</summary>
public sealed record EtcdStoreOptions
{
    /// <summary>
    /// The client URLs of the etcd members, such as <c>http://10.0.0.1:2379</c>. The first that responds is used until
    /// it fails.
    /// </summary>
    public required IReadOnlyList<Uri> Endpoints { get; init; }

    /// <summary>
    /// The key prefix, shared by the servers of one control plane. No other etcd value is read or written.
    /// </summary>
    public string Prefix { get; init; } = "/controlplane/";

    /// <summary>
    /// This server's name, unique among those that share the prefix. If null, it neither campaigns nor registers as a
    /// server.
    /// </summary>
    public string? Name { get; init; }

    /// <summary>This server's API address, shown in the server list.</summary>
    public string Address { get; init; } = "";

    /// <summary>The TLS credentials. Null for <c>http</c> URLs.</summary>
    public EtcdCredentials? Credentials { get; init; }

    /// <summary>Null unless etcd requires a user and a password.</summary>
    public EtcdLogin? Login { get; init; }

    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>
    /// The time after which a call fails as unknown or unavailable. Must exceed an etcd election, or every election
    /// fails requests.
    /// </summary>
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The session TTL, after which another server can become leader. 5 s exceeds a typical etcd election, so that one
    /// does not change this control plane's leader. If too high, controllers stall that long after the leader fails.
    /// etcd raises values below 2 s to 2 s.
    /// </summary>
    public TimeSpan SessionTimeToLive { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The leader compacts revisions older than this, and checks twice per period. If too short, clients must relist
    /// after a watch is interrupted. If null, something else must compact etcd, which by default keeps all history.
    /// </summary>
    public TimeSpan? HistoryDuration { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Whether to compact an etcd that has other users' keys, which loses their history too.</summary>
    public bool CompactsSharedEtcd { get; init; }

    /// <summary>
    /// Receives occasional messages for the operator, such as an unreachable etcd or an interrupted watch.
    /// </summary>
    public ILogger Logger { get; init; } = NullLogger.Instance;

    /// <summary>Called on an unrecoverable error: a changed etcd cluster ID or a bug.</summary>
    public Action<Exception> Fatal { get; init; } = static exception =>
        Environment.FailFast(exception.Message, exception);
}
