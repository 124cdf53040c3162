using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.Replica.Renewals;

/// <summary>
/// Batches renewals into shared log entries. They are the most frequent writes, and tolerate a few milliseconds of
/// delay. The first is proposed immediately. Those that arrive within <see cref="Length"/> of the last entry are
/// proposed together at the end of that window.
/// </summary>
/// <remarks>Thread-safe. Canceling a call only stops the wait: the renewal may still be committed.</remarks>
public sealed class RenewalWindow(IReplicatedStore store, TimeProvider time)
{
    /// <summary>
    /// 20 ms. With 50,000 nodes renewing every 10 s through three servers, this yields 150 entries per second instead
    /// of 5,000. The delay is negligible for TTLs of seconds.
    /// </summary>
    public static readonly TimeSpan Length = TimeSpan.FromMilliseconds(20);

    private readonly RequestBatcher<Transaction> _transactions = new(
        store, time, static transactions => new Batch(transactions),
        static (result, index, _) => ((BatchResult)result).Transactions[index]);

    private readonly RequestBatcher<LeaseId> _leases = new(
        store, time, static leases => new RenewLeases(leases), static (result, _, lease) =>
    {
        var renewed = (LeaseResult)result;
        return renewed with { Unknown = renewed.Unknown.Contains(lease) ? [lease] : [] };
    });

    /// <summary>Proposes a renewal transaction. The outcome is the same as if it were proposed alone.</summary>
    public Task<ProposalOutcome> ProposeAsync(Transaction transaction, CancellationToken cancellationToken) =>
        _transactions.ProposeAsync(transaction, cancellationToken);

    /// <summary>
    /// Renews a store lease. The committed <see cref="LeaseResult"/> lists the lease if it does not exist.
    /// </summary>
    public Task<ProposalOutcome> RenewAsync(LeaseId lease, CancellationToken cancellationToken) =>
        _leases.ProposeAsync(lease, cancellationToken);
}
