using ControlPlane.Store.States;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Replica;

/// <summary>The settings of one member.</summary>
public sealed record ReplicaOptions
{
    /// <summary>This member's name; one of <see cref="InitialCluster"/>.</summary>
    public required string Name { get; init; }

    /// <summary>The folder of its log and snapshots; made when it does not exist, refused when it belongs to another
    /// member or cluster.</summary>
    public required string DataDirectory { get; init; }

    /// <summary>The first voters of the cluster, this member included; the same list, in any order, at every member.
    /// Needed at the first start only; empty for a member that joins.</summary>
    public IReadOnlyList<PeerAddress> InitialCluster { get; init; } = [];

    /// <summary>Whether this start makes the cluster of <see cref="InitialCluster"/> at once when the data directory is
    /// empty. One of its members is enough: the others ask it who they are. False: a member without data waits until
    /// another one identifies it, or until all others are reachable and empty too. So members that lost their disks do
    /// not start an empty cluster while the one with the data is down. A cluster of one is always made.</summary>
    public bool IsNewCluster { get; init; }

    /// <summary>Whether a member without data keeps waiting even when all others are empty too.</summary>
    public bool RequiresExistingCluster { get; init; }

    /// <summary>Members of the cluster that this one was added to. It asks them for its identity at its first start.
    /// Not used when there is data.</summary>
    public IReadOnlyList<PeerAddress> Join { get; init; } = [];

    /// <summary>Time after which a member that joins gives up, when no member answers or knows that it was
    /// added.</summary>
    public TimeSpan JoinTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary><c>host:port</c> to listen on for the other members. Null: the address of this member in
    /// <see cref="InitialCluster"/>. A cluster of one without it does not listen, and so cannot grow.</summary>
    public string? PeerListen { get; init; }

    /// <summary><c>host:port</c> that the other members dial, where that is not <see cref="PeerListen"/>: behind an
    /// address translation, or when it listens on every address of the machine. A member that joins is known by
    /// it.</summary>
    public string? PeerAdvertise { get; init; }

    /// <summary>Mutual TLS between members; null is plain TCP, for tests and loopback.</summary>
    public PeerTls? Tls { get; init; }

    public TimeProvider TimeProvider { get; init; } = TimeProvider.System;

    /// <summary>The unit of all other times. 50 ms: a heartbeat a tick costs each follower twenty small messages a
    /// second. Too small: messages and wake-ups for nothing. Too large: every timeout grows with it.</summary>
    public TimeSpan Tick { get; init; } = TimeSpan.FromMilliseconds(50);

    /// <summary>A follower that hears no leader campaigns after this many ticks to twice as many: 0.5 to 1 s with ticks
    /// of 50 ms. Too small: pauses of the process or the network end a healthy leadership. Too large: writes wait that
    /// long after a leader died.</summary>
    public int ElectionTicks { get; init; } = 10;

    /// <summary>Time that a proposal or a read may wait for a majority before it is answered "unknown" or
    /// "unavailable". Longer than an election, or each change of leader fails requests.</summary>
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>A snapshot is taken after this many applied entries, or when <see cref="SnapshotBytes"/> is reached.
    /// Too small: the disk writes snapshots all the time. Too large: a start repeats a long log.</summary>
    public long SnapshotEntries { get; init; } = 100_000;

    /// <summary>A snapshot is taken after this many applied bytes, or half as many as the last snapshot had, when that
    /// is more. Entries since the last snapshot lie in memory and are repeated at a start.</summary>
    public long SnapshotBytes { get; init; } = 16 << 20;

    /// <summary>Entries kept before a snapshot, so that a follower that was away for a moment needs no snapshot. More
    /// than <see cref="SnapshotEntries"/> are of no use.</summary>
    public int KeptEntries { get; init; } = 5_000;

    /// <summary>Size of the entries kept before a snapshot, which lie in memory. Too small: followers need a snapshot
    /// after each short pause.</summary>
    public long KeptBytes { get; init; } = 8 << 20;

    /// <summary>Size that keys and values of the newest revision may have together, in bytes. Part of the state: set
    /// when this member leads, the same for all, so that members with different settings change it with the leader.
    /// Null leaves what is in force, at first 2 GiB. All of it lies in memory and in each snapshot.</summary>
    public long? QuotaBytes { get; init; }

    /// <summary>Time that old revisions stay readable (and up to a tenth longer). Too short: clients whose watch was
    /// cut must list again. Null: until history outgrows <see cref="HistoryBytes"/> or a client asks to
    /// compact.</summary>
    public TimeSpan? HistoryDuration { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>Size of the old revisions in this member's memory, by estimate. Beyond it the oldest go before their
    /// time.</summary>
    public long HistoryBytes { get; init; } = StoreState.HistoryBytesMaxUsual;

    /// <summary>Time between two comparisons of the members' states. Each costs three small messages a member; a
    /// diverged member answers for as long.</summary>
    public TimeSpan CompareInterval { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Time after which the leader writes down what long leases have left. A restart or another leader can
    /// give a lease that much again; each note is an entry of the log.</summary>
    public TimeSpan LeaseCheckpointInterval { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>The <see cref="VersionLevel"/> that this member says it understands; for tests.</summary>
    internal int Level { get; init; } = VersionLevel.Current;

    /// <summary>Gets a line for the operator now and then: a peer that cannot be reached, a disk that is
    /// full.</summary>
    public ILogger Logger { get; init; } = NullLogger.Instance;

    /// <summary>Called when the member can not go on: a sync failed, or a bug was found. The default ends the process
    /// at once, because its answers from then on might not be true after a restart.</summary>
    public Action<Exception> Fatal { get; init; } = static exception =>
        Environment.FailFast(exception.Message, exception);
}

/// <param name="Name">The member's name.</param>
/// <param name="Address"><c>host:port</c> for the other members.</param>
public sealed record PeerAddress(string Name, string Address)
{
    /// <summary>Reads <c>s1=10.0.0.1:2380,s2=10.0.0.2:2380</c>.</summary>
    /// <exception cref="FormatException">Says which part is wrong.</exception>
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
                throw new FormatException($"the name '{member.Name}' comes twice");
            }

            members.Add(member);
        }

        return members.Count > 0
            ? members
            : throw new FormatException("no member is named; give name=host:port, separated by commas");
    }

    /// <exception cref="FormatException">Says what is wrong.</exception>
    internal static void CheckName(string name)
    {
        if (name.Length is 0 or > 253
            || name.Any(letter => !char.IsAsciiLetterOrDigit(letter) && letter is not ('-' or '.' or '_')))
        {
            throw new FormatException($"'{name}' is not a member's name: up to 253 letters, digits, '-', '.' and '_'");
        }
    }

    /// <exception cref="FormatException">Others cannot reach this.</exception>
    internal static void CheckReachable(string address)
    {
        SplitAddress(address);
        if (!IsReachable(address))
        {
            throw new FormatException($"'{address}' is not where others can reach a member; give its host and port");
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
        (host, port) = ("", 0);
        var colon = address.LastIndexOf(':');
        if (colon <= 0 || !int.TryParse(address.AsSpan(colon + 1), out port) || port is < 0 or > 65535) return false;
        host = address[..colon].Trim('[', ']');
        return true;
    }
}
