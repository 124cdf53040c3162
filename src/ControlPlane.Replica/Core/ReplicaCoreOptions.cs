namespace ControlPlane.Replica.Core;

/// <summary>
/// The limits of the replica loop, in ticks, entries and bytes. Operator settings and their defaults come from
/// <see cref="ReplicaOptions"/>.
/// </summary>
internal sealed record ReplicaCoreOptions
{
    private ReplicaCoreOptions()
    {
    }

    /// <summary>The default settings.</summary>
    public static ReplicaCoreOptions Default { get; } = Of(new ReplicaOptions { Name = "", DataDirectory = "" });

    /// <summary>
    /// The request timeout. A proposal or read that is still pending then fails as unknown or unavailable.
    /// </summary>
    public int RequestTicks { get; init; }

    /// <summary>
    /// The retry interval for a forwarded proposal or read. If too low, a busy leader gets everything twice. If too
    /// high, a lost message delays its caller that long.
    /// </summary>
    public int ResendTicks { get; init; } = 20;

    /// <summary>The Raft election timeout. A member that is silent for longer counts as unreachable.</summary>
    public int ElectionTicks { get; init; }

    /// <summary>The maximum number of pending proposals on this member. Further ones are rejected.</summary>
    public int PendingProposalsMax { get; init; } = 65_536;

    /// <summary>
    /// The maximum total size of pending proposals. Without a quorum, all writes within the request timeout accumulate
    /// in memory.
    /// </summary>
    public long PendingProposalBytesMax { get; init; } = 128 << 20;

    /// <summary>
    /// The maximum size of one command. Kubernetes rejects objects above about 1.5 MiB, far below this.
    /// </summary>
    public int CommandSizeBytesMax { get; init; } = 16 << 20;

    /// <summary>See <see cref="ReplicaOptions.SnapshotEntries"/>.</summary>
    public long SnapshotEntries { get; init; }

    /// <summary>See <see cref="ReplicaOptions.SnapshotBytes"/>.</summary>
    public long SnapshotBytes { get; init; }

    /// <summary>The number of ticks per second of lease TTL.</summary>
    public double TicksPerSecond { get; init; }

    /// <summary>
    /// The maximum number of leases expired per tick. 1,000 per second lets other writes proceed when many holders fail
    /// at once.
    /// </summary>
    public int LeaseExpiriesPerTickMax { get; init; } = 50;

    /// <summary>See <see cref="ReplicaOptions.LeaseCheckpointInterval"/>.</summary>
    public int LeaseCheckpointTicks { get; init; }

    /// <summary>
    /// The minimum TTL that a new leader gives every lease, to cover the election during which none could be renewed.
    /// </summary>
    public int LeaseGraceTicks { get; init; }

    /// <summary>See <see cref="ReplicaOptions.QuotaBytes"/>.</summary>
    public long? QuotaBytes { get; init; }

    /// <summary>See <see cref="ReplicaOptions.CompareInterval"/>.</summary>
    public int CompareTicks { get; init; }

    /// <summary>See <see cref="ReplicaOptions.HistoryDuration"/>.</summary>
    public long? HistoryTicks { get; init; }

    /// <summary>See <see cref="ReplicaOptions.KeptEntries"/>.</summary>
    public ulong KeptEntries { get; init; }

    /// <summary>See <see cref="ReplicaOptions.KeptBytes"/>.</summary>
    public long KeptBytes { get; init; }

    /// <inheritdoc cref="IVersionedStore.AllowedLevel"/>
    public Func<int> AllowedLevel { get; init; } = () => VersionLevel.Previous;

    /// <summary>Polled whenever a snapshot could start. Returns true to start one early.</summary>
    public Func<bool> TakeSnapshotRequest { get; init; } = () => false;

    /// <summary>The moves of this member and its peers, or null if the host has no use for them.</summary>
    public AddressBook? Addresses { get; init; }

    /// <summary>The time after which a peer that sends messages but makes no progress counts as stalled.</summary>
    public int StallTicks => 10 * ElectionTicks;

    /// <summary>Converts a member's settings, with durations in ticks.</summary>
    public static ReplicaCoreOptions Of(ReplicaOptions options) => new()
    {
        ElectionTicks = options.ElectionTicks,
        RequestTicks = Math.Max(1, (int)(options.RequestTimeout / options.Tick)),
        SnapshotEntries = options.SnapshotEntries,
        SnapshotBytes = options.SnapshotBytes,
        KeptEntries = (ulong)options.KeptEntries,
        KeptBytes = options.KeptBytes,
        TicksPerSecond = TimeSpan.FromSeconds(1) / options.Tick,
        LeaseCheckpointTicks = Math.Max(1, (int)(options.LeaseCheckpointInterval / options.Tick)),
        LeaseGraceTicks = 2 * options.ElectionTicks,
        QuotaBytes = options.QuotaBytes,
        CompareTicks = Math.Max(1, (int)(options.CompareInterval / options.Tick)),
        HistoryTicks = options.HistoryDuration is { } kept ? Math.Max(1, (long)(kept / options.Tick)) : null,
    };
}
