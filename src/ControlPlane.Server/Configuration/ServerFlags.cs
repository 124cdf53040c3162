using ControlPlane.Server.Backups;

namespace ControlPlane.Server.Configuration;

/// <summary>The settings of <c>controlplane server</c>.</summary>
internal static class ServerFlags
{
    public static readonly SettingTable Table = new();

    public static readonly Setting Name =
        Table.Add("name", "NAME", "This server's name in --initial-cluster, such as s1.");

    public static readonly Setting Data = Table.Add(
        "data", "DIR", "Data directory: a copy of the one created by `controlplane init`. Also holds the Raft log.");

    public static readonly Setting Listen =
        Table.Add("listen", "HOST:PORT", "Listen address of the API (default 127.0.0.1:6443).");

    public static readonly Setting Advertise = Table.Add(
        "advertise", "HOST:PORT", "Address at which agents reach this server, if --listen is a wildcard (0.0.0.0).");

    public static readonly Setting PeerListen = Table.Add(
        "peer-listen", "HOST:PORT", "Listen address for traffic from the other servers.");

    public static readonly Setting PeerAdvertise = Table.Add(
        "peer-advertise", "HOST:PORT",
            "Address at which the other servers reach this one, if --peer-listen is a wildcard (0.0.0.0).");

    public static readonly Setting InitialCluster = Table.Add(
        "initial-cluster", "NAME=HOST:PORT,…",
        "The initial servers and their peer addresses. Must be identical on each.");

    public static readonly Setting InitialClusterState = Table.Add(
        "initial-cluster-state", "new|existing",
        "Without this flag, servers without data form the cluster once all of them are reachable and empty. `new` "
            + "bootstraps it immediately: use it once, on one server. `existing` never bootstraps.");

    public static readonly Setting Join = Table.Add(
        "join", "NAME=HOST:PORT,…",
        "Servers of a running cluster that this one was added to (`controlplane member add`); needed only on "
            + "the first start.");

    public static readonly Setting DashboardListen = Table.Add(
        "dashboard-listen", "HOST:PORT", "Listen address of the dashboard (default: disabled).");

    public static readonly Setting AllowedOrigins = Table.Add(
        "allowed-origins", "URL,…",
        "Origins (CORS) that may use the live streams, such as https://board.example.com.");

    public static readonly Setting MesosListen = Table.Add(
        "mesos-listen", "HOST:PORT",
        "Listen address of the Mesos v1 scheduler API (default: disabled). Uses TLS except on loopback.");

    public static readonly Setting EtcdListen = Table.Add(
        "etcd-listen", "HOST:PORT",
        "Listen address of the etcd v3 API (default: disabled). Clients need an administrator certificate of "
            + "this cluster (pki/admin.crt).");

    public static readonly Setting EtcdTls = Table.Add(
        "etcd-tls", "true|false",
        "`false` serves the etcd API without TLS: anyone who can reach the port, including every local user, "
            + "can then read and write the whole store, including Secrets (default true).");

    public static readonly Setting EtcdServers = Table.Add(
        "etcd-servers", "URL,…",
        "Store data in this existing etcd cluster instead of the embedded store. The servers that share it "
            + "elect a leader.");

    public static readonly Setting EtcdPrefix = Table.Add(
        "etcd-prefix", "KEY", "Prefix of all keys in that etcd (default /controlplane/).");

    public static readonly Setting EtcdCaFile = Table.Add(
        "etcd-cafile", "FILE", "PEM file with the CAs that verify that etcd's certificate.");

    public static readonly Setting EtcdCertFile = Table.Add(
        "etcd-certfile", "FILE", "PEM file with the client certificate for that etcd.");

    public static readonly Setting EtcdKeyFile =
        Table.Add("etcd-keyfile", "FILE", "PEM key for --etcd-certfile.");

    public static readonly Setting KeyFile = Table.Add(
        "encryption-key-file", "FILE",
        "The keys that encrypt Secrets at rest (default DIR/pki/encryption.keys). Keep it on another disk.");

    public static readonly OidcFlags Oidc = new(Table);

    public static readonly Setting EtcdUser = Table.Add("etcd-user", "NAME", "User name for that etcd.");

    public static readonly Setting EtcdPasswordFile =
        Table.Add("etcd-password-file", "FILE", "File with the password of --etcd-user.");

    public static readonly Setting BackupTo = Table.Add("backup-to", "DIR|s3://BUCKET/PREFIX",
        "Where the leader writes encrypted backups (default: none). S3 uses the AWS_* environment variables.");

    public static readonly Setting BackupRecipient = Table.Add(
        "backup-recipient", "age1…,…", "Public keys to encrypt backups to, from `controlplane backup keygen`.");

    public static readonly Setting BackupSchedule = Table.Add(
        "backup-schedule", "CRON", $"When to back up, in UTC (default `{BackupSettings.DefaultSchedule}`).");

    public static readonly Setting BackupRetention = Table.Add(
        "backup-retention", "N", $"Number of backups to keep (default {BackupSettings.DefaultRetention}).");

    public static readonly Setting Quota = Table.Add(
        "quota", "BYTES",
        "Maximum total size of all keys and values, such as 4Gi. The leader's value applies to all servers "
            + "(initially 2Gi).");

    public static readonly Setting RegistryQuota = Table.Add(
        "registry-quota", "BYTES", "Maximum size of the image registry on this server's disk (default 10Gi).");

    public static readonly Setting RegistryNamespaceQuota = Table.Add(
        "registry-namespace-quota", "BYTES", "Maximum size of each namespace's images (default: no limit).");

    public static readonly Setting History = Table.Add(
        "history", "DURATION", "Retention of old revisions for watches and lists (default 10m).");

    public static readonly Setting HistoryBytes = Table.Add(
        "history-bytes", "BYTES", "Memory for old revisions; above it, they expire early (default 256Mi).");

    public static readonly Setting ElectionTimeout = Table.Add(
        "election-timeout", "DURATION",
        "How long the leader may be silent before an election, from 500ms (the default) to 4s.");

    public static readonly Setting SnapshotEntries = Table.Add(
        "snapshot-entries", "N",
        "Number of Raft entries after which a snapshot is written and the log is compacted (default 100000).");

    public static readonly IReadOnlyList<Setting> Logs = Table.AddAll([.. LogSettings.Rows, .. AuditSettings.Rows]);

    public static readonly Setting ClusterCidr = Table.Add(
        "cluster-cidr", "CIDR,…",
        "Ranges from which nodes are assigned pod CIDRs (default 10.244.0.0/16: 256 nodes). A range that an "
            + "existing cluster lacks is added to it.");

    public static readonly Setting NodeMaskSize = Table.Add(
        "node-cidr-mask-size", "BITS",
        "The prefix length of each node's pod range, 20 to 28 (default 24: 254 pods). For a new cluster only.");

    public static readonly Setting ServiceRange = Table.Add(
        "service-cluster-ip-range", "CIDR",
        "The range of cluster IPs (default 10.96.0.0/12), the same on all servers. For a new cluster only; a "
            + "ServiceCIDR adds a range later.");

    public static readonly Setting NodeGrace = Table.Add(
        "node-monitor-grace-period", "DURATION",
        "Time without a heartbeat after which a node is unreachable (default 40s). Agents renew four times "
        + "per period.");

    public static readonly Setting NotReadyToleration = Table.Add(
        "default-not-ready-toleration-seconds", "S",
        "How long pods stay on a node that is not ready, unless they set a toleration (default 300).");

    public static readonly Setting UnreachableToleration = Table.Add(
        "default-unreachable-toleration-seconds", "S",
        "How long pods stay on an unreachable node, unless they set a toleration (default 300, or 15 for "
            + "stateless pods with the fast-recovery feature). This and the two "
            + "previous settings must be the same on all servers.");
}
