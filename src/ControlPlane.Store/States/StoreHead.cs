using ControlPlane.Store.Leases;

namespace ControlPlane.Store.States;

/// <summary>The state of a store other than its records, as stored in a snapshot's head.</summary>
/// <param name="Revision">The latest revision.</param>
/// <param name="CompactionFloor">The committed compaction revision.</param>
public sealed record StoreHead(Revision Revision, Revision CompactionFloor)
{
    /// <summary>
    /// The leases, ordered by ID. Attached keys are not listed, because each record refers to its lease.
    /// </summary>
    public IReadOnlyList<Lease> Leases { get; init; } = [];

    /// <summary>The number of lease grants and renewals so far.</summary>
    public long LeaseRenewals { get; init; }

    /// <summary>The maximum size of the data at the latest revision.</summary>
    public long QuotaBytes { get; init; } = StoreState.DefaultQuotaBytes;

    /// <summary>True if the quota includes the per-key and per-lease memory overhead.</summary>
    public bool CountsOverhead { get; init; }

    public IReadOnlyList<Alarm> Alarms { get; init; } = [];
}
