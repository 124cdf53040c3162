using System.Net;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.ApiServer.Auditing;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Oidc;
using ControlPlane.Backups.Clusters;
using ControlPlane.Backups.Storage;
using ControlPlane.Replica;
using ControlPlane.Server.Security;

namespace ControlPlane.Server.Configuration;

/// <summary>
/// The settings of one server, checked against each other. Only values that combine several rows or have many readers
/// are properties. Read any other row of <see cref="ServerFlags"/> where it is used.
/// </summary>
internal sealed class ServerSettings : Settings
{
    /// <exception cref="InputException">A setting is missing or invalid, or two conflict.</exception>
    /// <exception cref="UserException">A server with peers has no copy of the cluster's identity.</exception>
    public ServerSettings(Settings given) : base(given)
    {
        Name = Get(ServerFlags.Name);
        DataDirectory = Get(ServerFlags.Data);
        Etcd = EtcdSettings.Read(given);
        Oidc = ServerFlags.Oidc.Read(given);
        Backups = ReadBackups();
        VolumeBackups = VolumeBackupSettings.Of(Find(ServerFlags.VolumeBackupTo), Find(ServerFlags.VolumeBackupKeyFile),
            RetentionOf(ServerFlags.VolumeBackupRetention) ?? Retention.OfVolumes, Backups);
        Ranges = ReadRanges();
        NodeLoss = new()
        {
            GracePeriod = Get(ServerFlags.NodeGrace),
            NotReadyTolerationSeconds = Get(ServerFlags.NotReadyToleration),
            UnreachableTolerationSeconds = Get(ServerFlags.UnreachableToleration),
            AllowsFastRecovery = !Has(ServerFlags.UnreachableToleration),
        };
        CheckMembership();
    }

    public string Name { get; }

    /// <summary>The directory that holds the PKI (<c>pki</c>) and the Raft log.</summary>
    public string DataDirectory { get; }

    public IPEndPoint Listen => Get(ServerFlags.Listen);

    /// <summary>The <c>host:port</c> at which agents reach the API, or null for the bound address.</summary>
    public string? Advertise => Find(ServerFlags.Advertise);

    /// <summary>See <see cref="ReplicaOptions.IsNewCluster"/>.</summary>
    public bool IsNewCluster => Find(ServerFlags.InitialClusterState) == "new";

    /// <summary>The external etcd cluster, or null to use the embedded store.</summary>
    public EtcdSettings? Etcd { get; }

    /// <summary>
    /// The store's election timeout. That of an external etcd is unknown: this is twice its default, because the client
    /// must also reconnect.
    /// </summary>
    public TimeSpan ElectionTimeout => Etcd is null ? Get(ServerFlags.ElectionTimeout) : TimeSpan.FromSeconds(2);

    public OidcOptions? Oidc { get; }

    /// <summary>The flags of cluster backups, or null. See <see cref="BackupConfiguration"/>.</summary>
    public BackupSettings? Backups { get; }

    /// <summary>The flags of volume backups, or null.</summary>
    public VolumeBackupSettings? VolumeBackups { get; }

    /// <summary>The address ranges of a new cluster, or those to add to an existing one.</summary>
    public RangeSettings Ranges { get; }

    public NodeLossTimes NodeLoss { get; init; }

    /// <summary>See <see cref="ApiServerOptions.Audit"/>.</summary>
    public AuditLog? Audit { get; init; }

    private BackupSettings? ReadBackups()
    {
        var rows = ServerFlags.Table.Rows.Where(row => row.Name.StartsWith("backup-", StringComparison.Ordinal));
        if (!rows.Any(Has)) return null;
        var location = Find(ServerFlags.BackupTo) is { } text ? new BackupLocation(text) : null;
        return BackupSettings.Of(location, Find(ServerFlags.BackupRecipient), Get(ServerFlags.BackupSchedule),
            RetentionOf(ServerFlags.BackupRetention) ?? Retention.OfClusters);
    }

    private Retention? RetentionOf(Setting<int> flag) => FindValue(flag) is { } count ? new(count) : null;

    private RangeSettings ReadRanges()
    {
        var ranges = new RangeSettings(
            this[ServerFlags.ClusterCidr], this[ServerFlags.NodeMaskSize], this[ServerFlags.ServiceRange]);
        try
        {
            _ = ranges.ForNewCluster();
            return ranges;
        }
        catch (FormatException wrong)
        {
            throw new InputException($"--{wrong.Message}");
        }
    }

    private void CheckMembership()
    {
        var members = Find(ServerFlags.InitialCluster);
        var join = Find(ServerFlags.Join);
        var peerListen = Find(ServerFlags.PeerListen);
        if (IsNewCluster && members is null)
        {
            throw new InputException(
                "--initial-cluster-state new requires --initial-cluster, which lists the members");
        }

        if (members is not null && join is not null)
        {
            throw new InputException("--initial-cluster creates a cluster and --join joins one: specify only one");
        }

        if (join is not null && peerListen is null)
        {
            throw new InputException("--peer-listen is required with --join: the other servers connect to it");
        }

        if (join is not null) RequireIdentity();
        if (members is null)
        {
            if (join is null && peerListen is { } open && (open.StartsWith(
                "0.0.0.0:", StringComparison.Ordinal) || open.StartsWith("[::]:", StringComparison.Ordinal)))
            {
                throw new InputException($"peers cannot reach {open}: advertise an address with --initial-cluster "
                    + $"{Name}=HOST:PORT in addition to --peer-listen");
            }

            return;
        }

        if (members.All(member => member.Name != Name))
        {
            throw new InputException($"--initial-cluster does not name this server, \"{Name}\"; it "
                + $"names {string.Join(", ", members.Select(member => member.Name))}");
        }

        if (members.Count > 1 && peerListen is null)
        {
            throw new InputException("--peer-listen is required when --initial-cluster names other servers");
        }

        if (members.Count > 1) RequireIdentity();
    }

    private void RequireIdentity()
    {
        if (!PkiDirectory.ExistsIn(DataDirectory))
        {
            throw new UserException($"{DataDirectory}/pki is missing: servers of one cluster share "
                + "one identity. Create it once with `controlplane init --data DIR`, and start each server on a copy.");
        }
    }
}
