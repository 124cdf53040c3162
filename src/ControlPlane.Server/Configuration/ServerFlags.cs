using System.Net;
using ControlPlane.Backups.Clusters;
using ControlPlane.Replica;

namespace ControlPlane.Server.Configuration;

/// <summary>The settings of <c>controlplane server</c>.</summary>
internal static class ServerFlags
{
    public static readonly SettingTable Table = new();

    public static readonly Setting<string> Name = Table.Text(
        "name", "NAME", "This server's name in --initial-cluster, such as s1.");

    public static readonly Setting<string> Data = Table.Text(
        "data", "DIR", "Data directory: a copy of the one created by `controlplane init`. Also holds the Raft log.");

    public static readonly Setting<IPEndPoint> Listen = Table.Listen(
        "listen", "Listen address of the API.", byDefault: "127.0.0.1:6443");

    public static readonly Setting<IPEndPoint> PublicListen = Table.Listen(
        "public-listen", "A second listen address of the API, for clients outside the cluster.");

    public static readonly Setting<string> Advertise = Table.Add(
        "advertise", "HOST:PORT", "Address at which agents reach this server, if --listen is a wildcard (0.0.0.0).",
        Addresses.RequirePort);

    public static readonly Setting<string> PeerListen = Table.Text(
        "peer-listen", "HOST:PORT", "Listen address for traffic from the other servers.");

    public static readonly Setting<string> PeerAdvertise = Table.Text(
        "peer-advertise", "HOST:PORT",
        "Address at which the other servers reach this one, if --peer-listen is a wildcard (0.0.0.0).");

    public static readonly Setting<IReadOnlyList<PeerAddress>> InitialCluster = Table.Add(
        "initial-cluster", "NAME=HOST:PORT,…",
        "The initial servers and their peer addresses. Must be identical on each.", PeerAddress.ParseList);

    public static readonly Setting<string> InitialClusterState = Table.Choice(
        "initial-cluster-state", "new|existing",
        "Without this flag, servers without data form the cluster once all of them are reachable and empty. "
            + "`new` bootstraps it immediately: use it once, on one server. `existing` never bootstraps.");

    public static readonly Setting<IReadOnlyList<PeerAddress>> Join = Table.Add(
        "join", "NAME=HOST:PORT,…",
        "Servers of a running cluster that this one was added to (`controlplane member add`); needed only on "
            + "the first start.",
        PeerAddress.ParseList);

    public static readonly Setting<IPEndPoint> DashboardListen = Table.Listen(
        "dashboard-listen", "Listen address of the dashboard (default: disabled).");

    public static readonly Setting<IReadOnlyCollection<string>> AllowedOrigins = Table.Add(
        "allowed-origins", "URL,…", "Origins (CORS) that may use the live streams, such as https://board.example.com.",
        Addresses.ParseOrigins);

    public static readonly Setting<IPEndPoint> MesosListen = Table.Listen(
        "mesos-listen",
        "Listen address of the Mesos v1 scheduler API (default: disabled). Uses TLS except on loopback.");

    public static readonly Setting<IPEndPoint> EtcdListen = Table.Listen(
        "etcd-listen",
        "Listen address of the etcd v3 API (default: disabled). Clients need an administrator certificate of "
            + "this cluster (pki/admin.crt).");

    public static readonly Setting<bool> EtcdTls = Table.Switch(
        "etcd-tls",
        "`false` serves the etcd API without TLS: anyone who can reach the port, including every local user, "
            + "can then read and write the whole store, including Secrets.",
        byDefault: "true");

    public static readonly Setting<string> EtcdServers = Table.Text(
        "etcd-servers", "URL,…",
        "Store data in this existing etcd cluster instead of the embedded store. The servers that share it "
            + "elect a leader.");

    public static readonly Setting<string> EtcdPrefix = Table.Text(
        "etcd-prefix", "KEY", "Prefix of all keys in that etcd.", byDefault: "/controlplane/");

    public static readonly Setting<string> EtcdCaFile = Table.Text(
        "etcd-cafile", "FILE", "PEM file with the CAs that verify that etcd's certificate.");

    public static readonly Setting<string> EtcdCertFile = Table.Text(
        "etcd-certfile", "FILE", "PEM file with the client certificate for that etcd.");

    public static readonly Setting<string> EtcdKeyFile = Table.Text(
        "etcd-keyfile", "FILE", "PEM key for --etcd-certfile.");

    public static readonly Setting<string> KeyFile = Table.Text(
        "encryption-key-file", "FILE",
        "The keys that encrypt Secrets at rest (default DIR/pki/encryption.keys). Keep it on another disk.");

    public static readonly OidcFlags Oidc = new(Table);

    public static readonly Setting<string> EtcdUser = Table.Text("etcd-user", "NAME", "User name for that etcd.");

    public static readonly Setting<string> EtcdPasswordFile = Table.Text(
        "etcd-password-file", "FILE", "File with the password of --etcd-user.");

    public static readonly Setting<string> BackupTo = Table.Text(
        "backup-to", "DIR|s3://BUCKET/PREFIX",
        "Where the leader writes encrypted backups, unless `backup setup` was run. S3 uses the AWS_* variables.");

    public static readonly Setting<string> BackupRecipient = Table.Text(
        "backup-recipient", "age1…,…", "Public keys to encrypt backups to, from `controlplane backup keygen`.");

    public static readonly Setting<string> BackupSchedule = Table.Text(
        "backup-schedule", "CRON", "When to back up, in UTC.", byDefault: BackupSettings.DefaultSchedule);

    public static readonly Setting<int> BackupRetention = Table.Number(
        "backup-retention", "N", "Number of backups to keep (default: 14, and hourly, daily and weekly ones).", min: 1);

    public static readonly Setting<string> VolumeBackupTo = Table.Text(
        "volume-backup-to", "DIR|s3://BUCKET/PREFIX",
        "Where the leader writes backups of volumes, unless `backup setup` was run.");

    public static readonly Setting<string> VolumeBackupKeyFile = Table.Text(
        "volume-backup-key-file", "FILE",
        "Private keys of volume backups, from `controlplane backup keygen`. The first encrypts, and all decrypt.");

    public static readonly Setting<int> VolumeBackupRetention = Table.Number(
        "volume-backup-retention", "N",
        "Number of backups to keep of each claim (default: 7, and hourly, daily and weekly ones).", min: 1);

    public static readonly Setting<long> Quota = Table.Bytes(
        "quota",
        "Maximum total size of all keys and values, such as 4Gi. The leader's value applies to all servers "
            + "(default: a sixth of the smallest server's memory, at most 2Gi).");

    public static readonly Setting<long> RegistryQuota = Table.Bytes(
        "registry-quota",
        "Maximum size of the image registry on this server's disk (default: a quarter of it, and at least 20Gi).");

    public static readonly Setting<long> RegistryNamespaceQuota = Table.Bytes(
        "registry-namespace-quota", "Maximum size of each namespace's images (default: half of the registry).");

    public static readonly Setting<TimeSpan> History = Table.Duration(
        "history", "Retention of old revisions for watches and lists.", byDefault: "10m");

    // Below the minimum, one large write would expire the watches that are keeping up.
    public static readonly Setting<long> HistoryBytes = Table.Bytes(
        "history-bytes", "Size of old revisions; above it, they expire early.", min: "16Mi", byDefault: "256Mi");

    // An election can take twice this long, and must end before the waiting requests time out after 10 s.
    public static readonly Setting<TimeSpan> ElectionTimeout = Table.Duration(
        "election-timeout", "How long the leader's host may be silent before an election.", min: "500ms", max: "4s",
        byDefault: "500ms");

    public static readonly Setting<long> SnapshotEntries = Table.Add(
        "snapshot-entries", "N", "Number of Raft entries after which a snapshot is written and the log is compacted.",
        text => long.TryParse(text, out var count) && count > 0 ? count
            : throw new FormatException("expected a positive integer"),
        byDefault: "100000");

    public static readonly IReadOnlyList<Setting> Logs = Table.AddAll([.. LogSettings.Rows, .. AuditSettings.Rows]);

    public static readonly Setting<string> ClusterCidr = Table.Text(
        "cluster-cidr", "CIDR,…",
        "Ranges from which nodes are assigned pod CIDRs (default 10.244.0.0/16: 256 nodes). A range that an "
            + "existing cluster lacks is added to it.");

    public static readonly Setting<string> NodeMaskSize = Table.Text(
        "node-cidr-mask-size", "BITS",
        "The prefix length of each node's pod range, 20 to 28 (default 24: 254 pods). For a new cluster only.");

    public static readonly Setting<string> ServiceRange = Table.Text(
        "service-cluster-ip-range", "CIDR",
        "The range of cluster IPs (default 10.96.0.0/12), the same on all servers. For a new cluster only; a "
            + "ServiceCIDR adds a range later.");

    public static readonly Setting<TimeSpan> UsageHalfLife = Table.Duration(
        "usage-half-life", "Time after which a queue's past usage counts half when queues take turns.", min: "1m",
        byDefault: "24h");

    // At the minimum, agents renew once a second.
    public static readonly Setting<TimeSpan> NodeGrace = Table.Duration(
        "node-monitor-grace-period",
        "Time without a heartbeat after which a node is unreachable. Agents renew four times per period.", min: "4s",
        byDefault: "40s");

    public static readonly Setting<int> NotReadyToleration = Table.Number(
        "default-not-ready-toleration-seconds", "S",
        "How long pods stay on a node that is not ready, unless they set a toleration.", min: 0, byDefault: "300");

    public static readonly Setting<int> UnreachableToleration = Table.Number(
        "default-unreachable-toleration-seconds", "S",
        "How long pods stay on an unreachable node, unless they set a toleration. If unset, it is 15 for "
            + "stateless pods. This and the two previous settings must be the same on all servers.",
        min: 0, byDefault: "300");
}
