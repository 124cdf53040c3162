namespace ControlPlane.Store;

/// <summary>A cluster-wide alarm. Part of the replicated state: raised and cleared by <c>SetAlarm</c>.</summary>
/// <param name="Member">The ID of the member that raised it or that it concerns.</param>
/// <param name="Kind">The kind of problem.</param>
public readonly record struct Alarm(ulong Member, AlarmKind Kind);

public enum AlarmKind
{
    /// <summary>
    /// A write was rejected because live data would exceed the quota. Deletes, shrinking writes, compaction and lease
    /// revocation are always accepted. Lease grants are rejected until the alarm clears, which happens automatically
    /// once a tenth of the quota is free.
    /// </summary>
    NoSpace = 1,

    /// <summary>
    /// The member's state differs from another's at the same revision, and no state has a majority. Transactions are
    /// rejected until an operator resolves this and disarms the alarm.
    /// </summary>
    Corrupt = 2,
}
