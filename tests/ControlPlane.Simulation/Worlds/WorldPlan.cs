namespace ControlPlane.Simulation.Worlds;

/// <summary>
/// The sizes, limits and enabled faults generated from a seed. Each seed enables only a few faults (swarm testing),
/// because a bug that needs healthy disks and bad links would be masked if everything failed at once.
/// </summary>
internal sealed record WorldPlan
{
    public required int MemberCount { get; init; }

    public required long FaultyMicroseconds { get; init; }

    /// <summary>The maximum interval between faults.</summary>
    public required int FaultIntervalMicrosecondsMax { get; init; }

    public required double Loss { get; init; }

    public required double Duplication { get; init; }

    /// <summary>The fraction of messages that are duplicated seconds later.</summary>
    public required double LateDuplication { get; init; }

    public required int LatencyMicrosecondsMax { get; init; }

    public required int DiskMicrosecondsMax { get; init; }

    /// <summary>The maximum drift of a member's tick rate.</summary>
    public required double DriftMax { get; init; }

    public required long SnapshotEntries { get; init; }

    public required ulong KeptEntries { get; init; }

    public required long? HistoryTicks { get; init; }

    public required int WindowMessagesMax { get; init; }

    public required int AppendSizeBytesMax { get; init; }

    /// <summary>Either a few appends, as in a real cluster, or practically unlimited.</summary>
    public required long WindowBytesMax { get; init; }

    public required int ClientCount { get; init; }

    public required int KeyCount { get; init; }

    public required int LeaseHolderCount { get; init; }

    public required int ThinkMicrosecondsMax { get; init; }

    public bool HasCrashes { get; init; }

    public bool HasPowerCuts { get; init; }

    public bool HasPartitions { get; init; }

    public bool HasPauses { get; init; }

    public bool HasStalls { get; init; }

    /// <summary>True if disks can hang for a long time while their member keeps running.</summary>
    public bool HasHangs { get; init; }

    public bool HasFullDisks { get; init; }

    public bool HasDiskErrors { get; init; }

    /// <summary>True if a bit can flip or a file can be lost while a member is down.</summary>
    public bool HasBitRot { get; init; }

    public bool HasClockJumps { get; init; }

    public bool HasTransfers { get; init; }

    public bool HasSlowSnapshots { get; init; }

    /// <summary>True if members often defer proposals, and sometimes lose the input that flushes them.</summary>
    public bool HasBusyMembers { get; init; }

    public bool HasMembershipChanges { get; init; }

    /// <summary>The maximum interval between membership changes.</summary>
    public required int ChangeMicrosecondsMax { get; init; }

    /// <summary>
    /// True if the only fault is the temporary isolation of single followers. The leader must not change then.
    /// </summary>
    public bool IsStable { get; init; }

    /// <summary>True if history and applied entries leave memory almost at once, and are read from disk.</summary>
    public bool EvictsEarly { get; init; }

    public HintMode Hints { get; init; }

    public static WorldPlan Generate(SeededRandom random)
    {
        var isStable = random.NextBool(0.06);
        // Keep the proportions of the real settings: a snapshot every 100,000 entries with 5,000 retained, and 1 MiB
        // appends with 16 in flight.
        var snapshotEntries = random.Pick([12, 30, 30, 80, 1_000]);
        var appendSizeBytesMax = random.Pick([100, 400, 4_000]);
        var memberCount = isStable ? random.Pick([3, 5]) : random.Pick([3, 3, 3, 3, 3, 3, 5, 5, 5, 5, 1, 2, 4]);
        var plan = new WorldPlan
        {
            MemberCount = memberCount,
            FaultyMicroseconds = random.Between(8_000_000, 20_000_000),
            FaultIntervalMicrosecondsMax = random.Pick([400_000, 1_500_000, 4_000_000]),
            Loss = random.NextBool(0.4) ? random.Below(20) / 100.0 : 0,
            Duplication = random.NextBool(0.4) ? random.Below(20) / 100.0 : 0,
            LateDuplication = random.NextBool(0.3) ? random.Below(40) / 1000.0 : 0,
            LatencyMicrosecondsMax = random.Pick([1_000, 5_000, 40_000, 200_000]),
            DiskMicrosecondsMax = random.Pick([500, 5_000, 50_000, 300_000]),
            DriftMax = random.Pick([0, 0.01, 0.1]),
            SnapshotEntries = snapshotEntries,
            KeptEntries = (ulong)random.Pick([0, 3, 10, snapshotEntries / 20]),
            HistoryTicks = random.NextBool(0.3) ? 40 : null,
            WindowMessagesMax = random.Pick([1, 4, 16]),
            AppendSizeBytesMax = appendSizeBytesMax,
            WindowBytesMax = random.NextBool(0.5) ? 16 * appendSizeBytesMax : 1 << 20,
            ClientCount = random.Pick([2, 4, 6]),
            KeyCount = random.Pick([1, 2, 4]),
            LeaseHolderCount = random.Pick([0, 0, 1, 2]),
            ThinkMicrosecondsMax = random.Pick([100_000, 300_000, 600_000]),
            HasCrashes = random.NextBool(0.5),
            HasPowerCuts = random.NextBool(0.4),
            HasPartitions = random.NextBool(0.6),
            HasPauses = random.NextBool(0.25),
            HasStalls = random.NextBool(0.2),
            HasBusyMembers = random.NextBool(0.25),
            HasHangs = random.NextBool(0.15),
            HasFullDisks = random.NextBool(0.12),
            HasDiskErrors = random.NextBool(0.12),
            HasBitRot = random.NextBool(0.15),
            HasClockJumps = random.NextBool(0.15),
            HasTransfers = random.NextBool(0.25),
            HasSlowSnapshots = random.NextBool(0.3),
            HasMembershipChanges = random.NextBool(0.4),
            ChangeMicrosecondsMax = random.Pick([400_000, 3_000_000]),
        };
        // Corruption is detected on the restart after a kill.
        if (plan.HasBitRot) plan = plan with { HasCrashes = true };
        return isStable ? plan.OnlyIsolation() : plan;
    }

    public override string ToString()
    {
        string?[] faults =
        [
            Loss > 0 ? $"loss {Loss:P0}" : null, Duplication > 0 ? $"duplicates {Duplication:P0}" : null,
            LateDuplication > 0 ? $"late duplicates {LateDuplication:P1}" : null,
            DriftMax > 0 ? $"drift {DriftMax:P0}" : null, HasCrashes ? "crashes" : null,
            HasPowerCuts ? "power cuts" : null, HasPartitions ? "partitions" : null,
            HasPauses ? "pauses" : null, HasStalls ? "stalls" : null, HasHangs ? "hanging disks" : null,
            HasFullDisks ? "full disks" : null, HasDiskErrors ? "disk errors" : null, HasBitRot ? "rot" : null,
            HasClockJumps ? "clock jumps" : null, HasTransfers ? "transfers" : null,
            HasSlowSnapshots ? "slow snapshots" : null, HasBusyMembers ? "busy members" : null,
            HasMembershipChanges ? "membership changes" : null, IsStable ? "only isolated followers" : null,
            Hints == HintMode.None ? null : $"{Hints.ToString().ToLowerInvariant()} hints",
        ];
        return $"{MemberCount} members, latency ≤ {LatencyMicrosecondsMax / 1000.0} ms, "
            + $"disk ≤ {DiskMicrosecondsMax / 1000.0} ms, snapshot every {SnapshotEntries} entries "
            + $"({KeptEntries} kept), "
            + $"{ClientCount} clients on {KeyCount} keys; "
            + $"{string.Join(", ", faults.Where(fault => fault is not null))}";
    }

    private WorldPlan OnlyIsolation() => this with
    {
        Loss = 0,
        LateDuplication = 0,
        LatencyMicrosecondsMax = 40_000,
        DiskMicrosecondsMax = 5_000,
        DriftMax = 0.01,
        HasCrashes = false,
        HasPowerCuts = false,
        HasPartitions = true,
        HasPauses = false,
        HasStalls = false,
        HasHangs = false,
        HasFullDisks = false,
        HasDiskErrors = false,
        HasBitRot = false,
        HasClockJumps = false,
        HasTransfers = false,
        HasMembershipChanges = false,
        IsStable = true,
    };
}
