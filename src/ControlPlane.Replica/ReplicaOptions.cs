using ControlPlane.Store.States;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Replica;

/// <summary>The settings of one member.</summary>
public sealed record ReplicaOptions
{
    /// <summary>This member's name. Must be listed in <see cref="InitialCluster"/>.</summary>
    public required string Name { get; init; }

    /// <summary>
    /// The directory for the WAL and snapshots. Created if missing, and rejected if it belongs to another member or
    /// cluster.
    /// </summary>
    public required string DataDirectory { get; init; }

    /// <summary>
    /// The initial voters, including this member. All members need the same list, in any order. Required only on the
    /// first start, and empty for a joining member.
    /// </summary>
    public IReadOnlyList<PeerAddress> InitialCluster { get; init; } = [];

    /// <summary>
    /// True to bootstrap the cluster of <see cref="InitialCluster"/> immediately if the data directory is empty.
    /// Setting it on one member suffices, because the others get their identity from that one. If false, a member
    /// without data waits until a peer identifies it, or until all peers are reachable and empty too. This keeps
    /// members that lost their disks from starting an empty cluster while the one with the data is down. A
    /// single-member cluster is bootstrapped unless it has a <see cref="RecordPath"/> file.
    /// </summary>
    public bool IsNewCluster { get; init; }

    /// <summary>
    /// The file of the <see cref="MemberRecord"/>, outside <see cref="DataDirectory"/>, or null for none. While it
    /// exists, only <see cref="IsNewCluster"/> lets an empty member create a cluster.
    /// </summary>
    public string? RecordPath { get; init; }

    /// <summary>True if a member without data keeps waiting even when all peers are empty too.</summary>
    public bool RequiresExistingCluster { get; init; }

    /// <summary>
    /// Members of the cluster to which this one was added. It gets its identity from them on the first start. Ignored
    /// if there is data.
    /// </summary>
    public IReadOnlyList<PeerAddress> Join { get; init; } = [];

    /// <summary>
    /// The time after which a joining member gives up, if no peer responds or knows that it was added.
    /// </summary>
    public TimeSpan JoinTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The <c>host:port</c> to listen on for peers. Defaults to this member's address in <see cref="InitialCluster"/>.
    /// Without it, a single-member cluster does not listen and cannot grow.
    /// </summary>
    public string? PeerListen { get; init; }

    /// <summary>
    /// The <c>host:port</c> that peers dial, if it differs from <see cref="PeerListen"/> because of NAT or a wildcard
    /// address. It also identifies a joining member.
    /// </summary>
    public string? PeerAdvertise { get; init; }

    /// <summary>Mutual TLS between members. Null for plain TCP, in tests and on loopback.</summary>
    public PeerTls? Tls { get; init; }

    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>
    /// The Raft tick, which is the unit of all other timeouts. At 50 ms, each follower gets 20 small heartbeats per
    /// second. Lower values cause needless messages and wakeups. Higher values lengthen every timeout.
    /// </summary>
    public TimeSpan Tick { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// The election timeout is between this many ticks and twice as many: 0.5 to 1 s with 50 ms ticks. If too low,
    /// network delays depose a healthy leader. If too high, writes stall that long after the leader's host fails.
    /// </summary>
    public int ElectionTicks { get; init; } = 10;

    /// <summary>
    /// Replaces the election timeout, if it is longer, for a silent peer whose host acknowledges packets (ADR 196).
    /// If too low, GC pauses depose a healthy leader. If too high, writes stall that long when the leader hangs.
    /// </summary>
    public TimeSpan SlowPeerTimeout { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The time that a proposal or read may wait for a quorum before it fails as unknown or unavailable. Must exceed an
    /// election, or every leader change fails requests.
    /// </summary>
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The number of applied entries that triggers a snapshot, unless <see cref="SnapshotBytes"/> is reached first. If
    /// too low, snapshots are written constantly. If too high, startup replays a long log.
    /// </summary>
    public long SnapshotEntries { get; init; } = 100_000;

    /// <summary>
    /// The applied bytes that trigger a snapshot, or half the size of the last snapshot if that is more. Entries since
    /// the last snapshot are replayed at startup.
    /// </summary>
    public long SnapshotBytes { get; init; } = 16 << 20;

    /// <summary>
    /// The number of entries retained before a snapshot, so that a briefly disconnected follower needs no snapshot.
    /// Values above <see cref="SnapshotEntries"/> have no benefit.
    /// </summary>
    public int KeptEntries { get; init; } = 5_000;

    /// <summary>
    /// The size limit for the entries retained before a snapshot. If too low, followers need a snapshot after
    /// every short pause.
    /// </summary>
    public long KeptBytes { get; init; } = 8 << 20;

    /// <summary>
    /// The maximum size of the keys and values at the latest revision, in bytes. The quota is replicated state that
    /// this member sets when it becomes leader, so differing settings change it with the leader. Null keeps the current
    /// quota, initially 2 GiB. All of this data is held in memory and in every snapshot.
    /// </summary>
    public long? QuotaBytes { get; init; }

    /// <summary>How often <see cref="IReplicatedStore.PermitReserve"/> works before space is freed.</summary>
    public int ReserveSegments { get; init; }

    /// <summary>
    /// The time for which old revisions stay readable, plus up to 10%. If too short, clients must relist after a watch
    /// is interrupted. If null, history is kept until it exceeds <see cref="HistoryBytes"/> or a client compacts it.
    /// </summary>
    public TimeSpan? HistoryDuration { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>
    /// The limit on the estimated size of old revisions on this member. Above it, the oldest are discarded early.
    /// </summary>
    public long HistoryBytes { get; init; } = StoreState.DefaultHistoryBytesMax;

    /// <summary>
    /// The interval between state hash checks. Each costs three small messages per member. A diverged member can serve
    /// requests for this long.
    /// </summary>
    public TimeSpan CompareInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The interval at which the leader checkpoints the remaining TTL of long leases. A restart or leader change can
    /// extend a lease by this much. Each checkpoint is a log entry.
    /// </summary>
    public TimeSpan LeaseCheckpointInterval { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>The keys that encrypt Secrets on disk. By default there are none.</summary>
    public StoreEncryption Encryption { get; init; } = new();

    /// <summary>The <see cref="VersionLevel"/> that this member reports. For tests.</summary>
    internal int Level { get; init; } = VersionLevel.Current;

    /// <summary>Receives occasional messages for the operator, such as an unreachable peer or a full disk.</summary>
    public ILogger Logger { get; init; } = NullLogger.Instance;

    /// <summary>
    /// Called on an unrecoverable error: a failed fsync or a bug. The default terminates the process immediately,
    /// because later acknowledgments might not survive a restart.
    /// </summary>
    public Action<Exception> Fatal { get; init; } = static exception =>
        Environment.FailFast(exception.Message, exception);
}

/// <param name="Name">The member name.</param>
/// <param name="Address">The <c>host:port</c> for peer traffic.</param>
public sealed record PeerAddress(string Name, string Address)
{
    /// <summary>Parses a list such as <c>s1=10.0.0.1:2380,s2=10.0.0.2:2380</c>.</summary>
    /// <exception cref="FormatException">The list is invalid. The message identifies the element.</exception>
    public static IReadOnlyList<PeerAddress> ParseList(string text)
    {
        var members = new List<PeerAddress>();
        foreach (var part in text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            var equals = part.IndexOf('=');
            if (equals <= 0) throw new FormatException($"'{part}' is not name=host:port");
            var member = new PeerAddress(part[..equals], part[(equals + 1)..]);
            SplitAddress(member.Address);
            if (members.Any(other => other.Name == member.Name))
            {
                throw new FormatException($"the name '{member.Name}' is listed twice");
            }

            members.Add(member);
        }

        return members.Count > 0
            ? members
            : throw new FormatException("the member list is empty; specify name=host:port, separated by commas");
    }

    /// <exception cref="FormatException">The name is invalid.</exception>
    internal static void CheckName(string name)
    {
        if (name.Length is 0 or > 253
            || name.Any(letter => !char.IsAsciiLetterOrDigit(letter) && letter is not ('-' or '.' or '_')))
        {
            throw new FormatException(
                $"'{name}' is not a valid member name: use up to 253 letters, digits, '-', '.' and '_'");
        }
    }

    /// <exception cref="FormatException">The address is invalid, is a wildcard, or has port 0.</exception>
    internal static void CheckReachable(string address)
    {
        SplitAddress(address);
        if (!IsReachable(address))
        {
            throw new FormatException($"'{address}' is not an address that peers can dial; specify a host and port");
        }
    }

    internal static bool IsReachable(string address) =>
        TrySplit(address, out var host, out var port) && port != 0 && host is not ("0.0.0.0" or "::" or "*");

    internal static (string Host, int Port) SplitAddress(string address)
    {
        return TrySplit(address, out var host, out var port)
            ? (host, port)
            : throw new FormatException($"'{address}' is not host:port");
    }

    private static bool TrySplit(string address, out string host, out int port)
    {
        host = "";
        port = 0;
        var colon = address.LastIndexOf(':');
        if (colon <= 0 || !int.TryParse(address.AsSpan(colon + 1), out port) || port is < 0 or > 65535) return false;
        host = address[..colon].Trim('[', ']');
        return true;
    }
}
