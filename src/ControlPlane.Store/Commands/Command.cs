using System.Collections.Immutable;
using ControlPlane.Store.Leases;

namespace ControlPlane.Store.Commands;

/// <summary>A deterministic change to the store, carried by the replicated log.</summary>
public closed record Command;

/// <summary>
/// Runs <paramref name="Success"/> if all comparisons succeed and <paramref name="Failure"/> otherwise, atomically in
/// one revision.
/// </summary>
/// <param name="Compares">A conjunction. An empty list always succeeds.</param>
/// <param name="Success">Run in order. Each key may be changed only once.</param>
/// <param name="Failure">Run in order if a comparison fails.</param>
public sealed record Transaction(
    ImmutableArray<Compare> Compares,
    ImmutableArray<Operation> Success,
    ImmutableArray<Operation> Failure) : Command
{
    /// <summary>
    /// The maximum nesting depth. 64 exceeds what any client's messages can carry, and cannot overflow the stack.
    /// </summary>
    public const int DepthMax = 64;

    /// <summary>
    /// Whether it may grow the store beyond the quota. Needs version floor 8, and is not encoded in a batch or a nested
    /// transaction.
    /// </summary>
    public bool IgnoresQuota { get; init; }

    /// <summary>The nesting depth: 1 for a transaction without nested ones.</summary>
    public int Depth =>
        1 + Success.Concat(Failure).OfType<Operation.Nested>().Select(nested => nested.Transaction.Depth)
            .DefaultIfEmpty(0).Max();

    /// <summary>
    /// Puts <paramref name="value"/> if the key's mod revision is <paramref name="expected"/>.
    /// <see cref="Revision.Zero"/> requires that the key does not exist.
    /// </summary>
    public static Transaction PutIf(ReadOnlyMemory<byte> key, Revision expected, ReadOnlyMemory<byte> value) =>
        new(
            [new Compare.ModifiedRevision(key, Comparison.Equal, expected)],
            [new Operation.Put(key, value, LeaseId.None)], []);

    /// <summary>Deletes the key if its mod revision is <paramref name="expected"/>.</summary>
    public static Transaction DeleteIf(ReadOnlyMemory<byte> key, Revision expected) =>
        new([new Compare.ModifiedRevision(key, Comparison.Equal, expected)], [new Operation.Delete(key, null)], []);
}

/// <summary>
/// Independent transactions that share one log entry. They run in order, each with its own revision and result.
/// </summary>
public sealed record Batch(ImmutableArray<Transaction> Transactions) : Command;

/// <summary>
/// Creates a lease with a caller-chosen ID. <paramref name="TimeToLiveSeconds"/> must be positive and at most
/// <see cref="Lease.TimeToLiveSecondsMax"/>.
/// </summary>
public sealed record GrantLease(LeaseId Lease, long TimeToLiveSeconds) : Command;

/// <summary>Renews leases. Unknown leases are reported in the result, not created.</summary>
public sealed record RenewLeases(ImmutableArray<LeaseId> Leases) : Command;

/// <summary>Removes a lease, regardless of its remaining TTL, and deletes all attached keys in one revision.</summary>
public sealed record RevokeLease(LeaseId Lease) : Command;

/// <summary>
/// Revokes expired leases, each in its own revision. A lease that was renewed after the leader observed it is kept and
/// reported in the result, so that a delayed command or a deposed leader cannot expire a lease early.
/// </summary>
public sealed record ExpireLeases(ImmutableArray<ObservedLease> Leases) : Command;

/// <summary>
/// Persists the remaining TTL of leases, so that a restart or a leader change does not reset it. Only lowers the TTL,
/// and skips leases that were renewed after the leader observed them.
/// </summary>
public sealed record CheckpointLeases(ImmutableArray<LeaseCheckpoint> Leases) : Command;

/// <param name="Lease">The lease and its renewal number when it was observed.</param>
/// <param name="RemainingSeconds">The remaining TTL, rounded up. At least 1.</param>
public readonly record struct LeaseCheckpoint(ObservedLease Lease, long RemainingSeconds);

/// <summary>
/// Sets the maximum size of the keys and values at the latest revision. A quota below the current size deletes nothing,
/// but writes that grow the store are rejected until it shrinks.
/// </summary>
public sealed record SetQuota(long Bytes) : Command;

/// <summary>Raises or clears an alarm.</summary>
public sealed record SetAlarm(Alarm Alarm, bool IsRaised) : Command;

/// <summary>Discards history at and below <paramref name="Floor"/>. The latest value of each key is kept.</summary>
public sealed record Compact(Revision Floor) : Command;

public enum Comparison
{
    Equal,
    NotEqual,
    Less,
    Greater,
}

/// <summary>
/// A condition on one key. A missing key compares as revisions 0, version 0, no lease and an empty value.
/// </summary>
public closed record Compare(ReadOnlyMemory<byte> Key, Comparison Comparison)
{
    /// <summary>
    /// If set, the condition must hold for every key in [Key, End). An empty range compares as a missing key. An empty
    /// end means "to the last key".
    /// </summary>
    public ReadOnlyMemory<byte>? End { get; init; }

    public sealed record CreatedRevision(
        ReadOnlyMemory<byte> Key, Comparison Comparison, Revision Target) : Compare(Key, Comparison);

    public sealed record ModifiedRevision(
        ReadOnlyMemory<byte> Key, Comparison Comparison, Revision Target) : Compare(Key, Comparison);

    public sealed record Version(
        ReadOnlyMemory<byte> Key, Comparison Comparison, long Target) : Compare(Key, Comparison);

    public sealed record Value(
        ReadOnlyMemory<byte> Key, Comparison Comparison, ReadOnlyMemory<byte> Target) : Compare(Key, Comparison);

    public sealed record Lease(
        ReadOnlyMemory<byte> Key, Comparison Comparison, LeaseId Target) : Compare(Key, Comparison);
}

/// <summary>One operation of a transaction.</summary>
public closed record Operation
{
    public sealed record Put(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, LeaseId Lease) : Operation
    {
        /// <summary>
        /// Keeps the current value and ignores <see cref="Value"/>. Rejected if the key does not exist.
        /// </summary>
        public bool KeepsValue { get; init; }

        /// <summary>
        /// Keeps the current lease and ignores <see cref="Lease"/>. Rejected if the key does not exist.
        /// </summary>
        public bool KeepsLease { get; init; }
    }

    /// <summary>
    /// Deletes <paramref name="Key"/>, or all keys in [Key, End) if <paramref name="End"/> is set. An empty end means
    /// "to the last key".
    /// </summary>
    public sealed record Delete(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte>? End) : Operation;

    /// <summary>
    /// Reads <paramref name="Key"/>, or all keys in [Key, End) if <paramref name="End"/> is set. An empty end means "to
    /// the last key".
    /// </summary>
    public sealed record Read(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte>? End, int? Limit) : Operation;

    /// <summary>
    /// A nested transaction. Like the outer one, it evaluates its comparisons on the state before the first change. Its
    /// changes belong to the same revision.
    /// </summary>
    public sealed record Nested(Transaction Transaction) : Operation;
}
