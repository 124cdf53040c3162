using System.Net;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Oidc;
using ControlPlane.Replica;
using ControlPlane.Server.Backups;

namespace ControlPlane.Server.Configuration;

/// <summary>The settings of one server.</summary>
/// <param name="Name">This member's name in <paramref name="Members"/>.</param>
/// <param name="DataDirectory">The directory that holds the PKI (<c>pki</c>) and the Raft log.</param>
/// <param name="Listen">The API's listen address.</param>
/// <param name="Advertise">The <c>host:port</c> at which agents reach the API, or null for the bound address.</param>
/// <param name="PeerListen">The listen address for peers, or null for a standalone server.</param>
/// <param name="Members">The names and peer addresses of the initial members, or null for a standalone server.</param>
internal sealed record ServerSettings(
    string Name,
    string DataDirectory,
    IPEndPoint Listen,
    string? Advertise = null,
    string? PeerListen = null,
    IReadOnlyList<PeerAddress>? Members = null)
{
    /// <summary>See <see cref="ReplicaOptions.IsNewCluster"/>.</summary>
    public bool IsNewCluster { get; init; }

    /// <summary>See <see cref="ReplicaOptions.RequiresExistingCluster"/>.</summary>
    public bool RequiresExistingCluster { get; init; }

    /// <summary>The servers of a running cluster to which this one was added, or null for an initial member.</summary>
    public IReadOnlyList<PeerAddress>? Join { get; init; }

    /// <summary>The dashboard's listen address, or null to disable it.</summary>
    public IPEndPoint? DashboardListen { get; init; }

    /// <summary>See <see cref="ApiServerOptions.AllowedOrigins"/>.</summary>
    public IReadOnlyCollection<string> AllowedOrigins { get; init; } = [];

    /// <summary>The listen address of the Mesos scheduler API, or null to disable it.</summary>
    public IPEndPoint? MesosListen { get; init; }

    /// <summary>The listen address of the etcd v3 API, or null to disable it.</summary>
    public IPEndPoint? EtcdListen { get; init; }

    /// <summary>
    /// Whether the etcd API requires TLS and an administrator certificate. If false, it is open to anyone who can reach
    /// the port.
    /// </summary>
    public bool HasEtcdTls { get; init; } = true;

    /// <summary>The external etcd cluster, or null to use the embedded store.</summary>
    public EtcdSettings? Etcd { get; init; }

    /// <summary>The encryption key file, or null for the one in <c>pki</c>.</summary>
    public string? KeyFile { get; init; }

    public OidcOptions? Oidc { get; init; }

    /// <summary>See <see cref="ApiServerOptions.Audit"/>.</summary>
    public AuditLog? Audit { get; init; }

    public NodeLossTimes NodeLoss { get; init; } = new();

    /// <summary>The address ranges of a new cluster, or those to add to an existing one.</summary>
    public RangeSettings Ranges { get; init; } = new();

    /// <summary>See <see cref="ReplicaOptions.QuotaBytes"/>.</summary>
    public long? QuotaBytes { get; init; }

    /// <summary>Null disables scheduled backups.</summary>
    public BackupSettings? Backups { get; init; }

    /// <summary>The limit on the image registry's size, or null for the default.</summary>
    public long? RegistryQuotaBytes { get; init; }

    /// <summary>The limit on the size of each namespace's images, or null for none.</summary>
    public long? RegistryNamespaceQuotaBytes { get; init; }

    /// <summary>The retention of old revisions, or null for the default.</summary>
    public TimeSpan? HistoryDuration { get; init; }

    /// <summary>See <see cref="ReplicaOptions.HistoryBytes"/>. Null for the default.</summary>
    public long? HistoryBytes { get; init; }

    /// <summary>See <see cref="ReplicaOptions.ElectionTicks"/>. Null for the default.</summary>
    public TimeSpan? ElectionTimeout { get; init; }

    /// <summary>See <see cref="ReplicaOptions.PeerAdvertise"/>.</summary>
    public string? PeerAdvertise { get; init; }

    /// <summary>See <see cref="ReplicaOptions.SnapshotEntries"/>. Null selects the default.</summary>
    public long? SnapshotEntries { get; init; }
}
