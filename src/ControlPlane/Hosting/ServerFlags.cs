namespace ControlPlane.Hosting;

/// <summary>The settings of <c>controlplane server</c>, one row each.</summary>
internal static class ServerFlags
{
    public static readonly SettingTable Table = new();

    public static readonly Setting Name =
        Table.Add("name", "NAME", "This server's name in --initial-cluster, such as s1.");

    public static readonly Setting Data = Table.Add(
        "data", "DIR", "A copy of the folder that `controlplane init` made; the log is kept there too.");

    public static readonly Setting Listen =
        Table.Add("listen", "HOST:PORT", "Where to serve the API (default 127.0.0.1:6443).");

    public static readonly Setting Advertise = Table.Add(
        "advertise", "HOST:PORT", "Address at which agents reach this server, when --listen is not one (0.0.0.0).");

    public static readonly Setting PeerListen = Table.Add(
        "peer-listen", "HOST:PORT", "Where the other servers reach this one.");

    public static readonly Setting PeerAdvertise = Table.Add(
        "peer-advertise", "HOST:PORT",
            "Where the other servers reach this one, when --peer-listen is not an address (0.0.0.0).");

    public static readonly Setting InitialCluster = Table.Add(
        "initial-cluster", "NAME=HOST:PORT,…", "Every first server with its peer address, the same on all of them.");

    public static readonly Setting InitialClusterState = Table.Add(
        "initial-cluster-state", "new|existing",
        "Without this flag, servers without data form the cluster once all of them are reachable and empty. `new` "
            + "makes it at once: give that to one server, once. `existing` never makes it.");

    public static readonly Setting Join = Table.Add(
        "join", "NAME=HOST:PORT,…",
        "Servers of a running cluster that this one was added to (`controlplane member add`); needed at its "
            + "first start only.");

    public static readonly Setting DashboardListen = Table.Add(
        "dashboard-listen", "HOST:PORT", "Where to serve the dashboard; without it there is none.");

    public static readonly Setting AllowedOrigins = Table.Add(
        "allowed-origins", "URL,…",
        "Web pages of other addresses that may use the live streams, such as https://board.example.com.");

    public static readonly Setting EtcdListen = Table.Add(
        "etcd-listen", "HOST:PORT",
        "Where to serve the store to etcd's clients (v3 protocol) that show an administrator's certificate of "
            + "this cluster "
        + "(pki/admin.crt); without it, nowhere.");

    public static readonly Setting EtcdTls = Table.Add(
        "etcd-tls", "true|false",
        "`false` serves etcd's clients without TLS: every program that reaches the port, of every local user "
            + "too, then reads "
        + "and writes the whole store, Secrets included (default true).");

    public static readonly Setting EtcdServers = Table.Add(
        "etcd-servers", "URL,…",
        "Keep everything on this existing etcd cluster instead of a log of our own; the servers that share it "
            + "elect one of "
        + "them to lead.");

    public static readonly Setting EtcdPrefix = Table.Add(
        "etcd-prefix", "KEY", "What every key of ours on that etcd begins with (default /controlplane/).");

    public static readonly Setting EtcdCaFile = Table.Add(
        "etcd-cafile", "FILE", "PEM of the authorities of that etcd's certificate.");

    public static readonly Setting EtcdCertFile = Table.Add(
        "etcd-certfile", "FILE", "PEM of the certificate to show to that etcd.");

    public static readonly Setting EtcdKeyFile =
        Table.Add("etcd-keyfile", "FILE", "PEM of the key of --etcd-certfile.");

    public static readonly Setting Quota = Table.Add(
        "quota", "BYTES",
        "The most that all keys and values may take together, such as 4Gi; the leader's counts for all servers "
            + "(at first 2Gi).");

    public static readonly Setting History = Table.Add(
        "history", "DURATION", "How long old revisions can be watched and listed (default 10m).");

    public static readonly Setting SnapshotEntries = Table.Add(
        "snapshot-entries", "N",
        "A snapshot of the store is written, and the log before it cut, after so many entries (default 100000).");

    public static readonly Setting ClusterCidr = Table.Add(
        "cluster-cidr", "CIDR,…",
        "The ranges that nodes get their pod addresses from (default 10.244.0.0/16: 256 nodes). A range that an "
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
        "Silence after which a node counts as lost (default 40s). Agents are told to renew four times within it.");

    public static readonly Setting NotReadyToleration = Table.Add(
        "default-not-ready-toleration-seconds", "S",
        "How long pods stay on a node that is not ready, unless they say otherwise (default 300).");

    public static readonly Setting UnreachableToleration = Table.Add(
        "default-unreachable-toleration-seconds", "S",
        "How long pods stay on a lost node, unless they say otherwise (default 300). All servers need the same three.");
}
