using System.Collections.Immutable;

namespace ControlPlane.Store.Commands;

/// <summary>The deterministic result of a <see cref="Command"/>, identical on every member.</summary>
public closed record Result;

/// <param name="Succeeded">True if all comparisons succeeded.</param>
/// <param name="Revision">The store's revision after the transaction. Unchanged if nothing was modified.</param>
/// <param name="Operations">One result per operation of the executed branch, in order.</param>
public sealed record TransactionResult(
    bool Succeeded, Revision Revision, ImmutableArray<OperationResult> Operations) : Result;

/// <param name="Transactions">
/// One result per transaction, in order: a <see cref="TransactionResult"/>, or a <see cref="RejectedResult"/> if it was
/// rejected.
/// </param>
public sealed record BatchResult(ImmutableArray<Result> Transactions) : Result;

/// <param name="Unknown">
/// The leases that were skipped: they do not exist, already exist (grant), or were renewed in the meantime (expiry and
/// checkpoint).
/// </param>
public sealed record LeaseResult(ImmutableArray<LeaseId> Unknown, Revision Revision) : Result;

/// <param name="Floor">
/// The committed compaction revision after the command. A member's local history may start later.
/// </param>
/// <param name="HasMoved">False if the store was already compacted that far.</param>
public sealed record CompactResult(Revision Floor, bool HasMoved) : Result;

/// <param name="Alarms">All active alarms after the command.</param>
public sealed record AlarmResult(ImmutableArray<Alarm> Alarms) : Result;

/// <param name="Bytes">The quota in effect.</param>
public sealed record QuotaResult(long Bytes) : Result;

/// <summary>The command was rejected and changed nothing.</summary>
/// <param name="Reason">A message for the user that states the cause and the remedy.</param>
public sealed record RejectedResult(string Reason) : Result
{
    /// <summary>The machine-readable reason.</summary>
    public Rejection Rejection { get; init; }
}

/// <summary>The reason why a command was rejected.</summary>
public enum Rejection
{
    /// <summary>The command is invalid in any state.</summary>
    Malformed,

    /// <summary>A transaction changes a key twice.</summary>
    ChangedTwice,

    /// <summary>A put refers to a lease that does not exist.</summary>
    NoSuchLease,

    /// <summary>A put keeps the value or lease of a key that does not exist.</summary>
    NoSuchKey,

    /// <summary>The command refers to a future revision.</summary>
    InTheFuture,

    /// <summary>Live data would exceed the quota.</summary>
    NoSpace,

    /// <summary>The members' states have diverged, and an operator must resolve it.</summary>
    Corrupt,
}

public closed record OperationResult
{
    /// <param name="Previous">The record that was replaced, or null.</param>
    public sealed record Put(Record? Previous) : OperationResult;

    public sealed record Delete(ImmutableArray<Record> Deleted) : OperationResult;

    /// <param name="Records">The records in key order, up to the limit.</param>
    /// <param name="Count">The number of matching records, ignoring the limit.</param>
    public sealed record Read(ImmutableArray<Record> Records, long Count) : OperationResult;

    /// <param name="Succeeded">True if all comparisons of the nested transaction succeeded.</param>
    /// <param name="Operations">One result per operation of its executed branch, in order.</param>
    public sealed record Nested(bool Succeeded, ImmutableArray<OperationResult> Operations) : OperationResult;
}
