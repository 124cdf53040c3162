using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Telemetry;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>
/// The optimistic concurrency loop for all writes: prepare against a view, propose on the condition that what was read
/// is unchanged, and retry on conflict. The first attempt uses this server's possibly stale state, so a rejection or a
/// no-op counts only after a linearizable read confirms it.
/// </summary>
internal static class WriteLoop
{
    // Enough to delete an object that a controller updates a thousand times per second.
    private const int AttemptsMax = 200;

    // The log accepts entries of 16 MiB.
    private const int EntrySizeMax = 15 << 20;

    // Up to 256 renewals share an entry. A larger Lease gets its own, so that it cannot make theirs too large.
    private const int RenewalSizeMax = 32 << 10;

    /// <summary>Completes when the write is committed or turns out to be a no-op.</summary>
    /// <exception cref="ApiException">The write was rejected.</exception>
    public static async Task ExecuteAsync(
        this PipelineContext context, Write write, CancellationToken cancellationToken)
    {
        await context.ExecuteAsync([write], cancellationToken);
        if (write.Rejection is { } rejection) throw rejection;
    }

    /// <summary>
    /// Executes several writes in as few log entries as their size allows. Each has its own comparisons and outcome.
    /// </summary>
    public static async Task ExecuteAsync(
        this PipelineContext context, IReadOnlyList<Write> writes, CancellationToken cancellationToken)
    {
        // Writes that wait for an external service leave the batch, so that they do not delay the others' commit.
        if (await context.CommitAsync(writes, cancellationToken) is not { } deferred) return;
        await Parallel.ForEachAsync(
            deferred, new ParallelOptions { MaxDegreeOfParallelism = 32, CancellationToken = cancellationToken },
            (write, token) => context.AdmitAndCommitAsync(write, token));
    }

    private static async ValueTask AdmitAndCommitAsync(
        this PipelineContext context, Write write, CancellationToken cancellationToken)
    {
        for (var attempt = 0; attempt < AttemptsMax; attempt++)
        {
            // The view is linearizable, so a rejection is final and needs no second call.
            await write.AdmitAsync(await context.Store.ReadAsync(cancellationToken), cancellationToken);
            if (write.Rejection is not null || await context.CommitAsync([write], cancellationToken) is null) return;
        }

        write.Rejection = write.ConflictError();
    }

    /// <returns>The writes that need asynchronous admission first, or null. No lock is held on return.</returns>
    private static async Task<List<Write>?> CommitAsync(
        this PipelineContext context, IReadOnlyList<Write> writes, CancellationToken cancellationToken)
    {
        List<Write>? deferred = null;
        var isBatch = writes.Count != 1;
        var largeLock = isBatch ? null
            : await context.LockIfLargeAsync(writes[0], context.Store.Latest, cancellationToken);
        var view = context.Store.Latest;
        KeyedLock.Gate? heldLock = null;
        try
        {
            for (var attempt = 1; ; attempt++)
            {
                var proposed = new List<(Write Write, Transaction Command)>(writes.Count);
                var open = new List<Write>();
                foreach (var write in writes)
                {
                    // The lock for large objects comes first, so it cannot be awaited while the other is held.
                    var prepared = isBatch && heldLock is null
                        ? await context.PrepareInBatchAsync(write, view, cancellationToken) : write.Prepare(view);
                    if (prepared is { } command) proposed.Add((write, command));
                    else if (attempt == 1 && !write.NeedsAsyncAdmission) open.Add(write);
                }

                // Only single writes take a lock.
                if (heldLock is null && proposed is [({ LockKey: { } name }, _)])
                {
                    heldLock = await context.Locks.AcquireAsync(name, cancellationToken);
                    // The previous lock holder changed the quotas, so prepare again. This does not count as an attempt.
                    view = context.Store.Latest;
                    attempt--;
                    continue;
                }

                for (var i = 0; i < writes.Count; i++)
                {
                    if (writes[i].NeedsAsyncAdmission) (deferred ??= []).Add(writes[i]);
                }

                context.ReserveSpace(proposed, attempt == 1 ? open : null);
                var unconfirmedCount = open.Count;
                await context.ProposeReservedAsync(proposed, open, cancellationToken);
                if (attempt == AttemptsMax)
                {
                    foreach (var write in open) write.Rejection = write.ConflictError();
                    return deferred;
                }

                if (open.Count == 0) return deferred;
                var newest = await context.Store.ReadAsync(cancellationToken);
                if (open.Count == unconfirmedCount && ReferenceEquals(newest, view)) return deferred;
                view = newest;
                writes = open;
            }
        }
        finally
        {
            heldLock?.Release();
            largeLock?.Release();
        }
    }

    /// <summary>Rejects the writes for which there is no space, and removes them from the list.</summary>
    /// <param name="unconfirmed">Receives them, if the view may be stale.</param>
    private static void ReserveSpace(
        this PipelineContext context, List<(Write Write, Transaction Command)> proposed, List<Write>? unconfirmed)
    {
        var count = 0;
        for (var i = 0; i < proposed.Count; i++)
        {
            var (write, command) = proposed[i];
            write.Rejection = context.Shares.Reserve(write.Space, out var ignoresQuota);
            if (write.Rejection is not null) unconfirmed?.Add(write);
            else proposed[count++] = (write, ignoresQuota ? command with { IgnoresQuota = true } : command);
        }

        proposed.RemoveRange(count, proposed.Count - count);
    }

    private static async Task ProposeReservedAsync(
        this PipelineContext context,
        List<(Write Write, Transaction Command)> proposed,
        List<Write> conflicted,
        CancellationToken cancellationToken)
    {
        try
        {
            if (proposed.Count > 0) await context.ProposeAsync(proposed, conflicted, cancellationToken);
        }
        finally
        {
            foreach (var (write, _) in proposed) context.Shares.Release(write.Space);
        }
    }

    // A small patch to a large object needs about thirty times that object's size until it is committed, and a
    // controller's workers would all send theirs at once.
    private static async ValueTask<KeyedLock.Gate?> LockIfLargeAsync(
        this PipelineContext context, Write write, StoreView view, CancellationToken cancellationToken) =>
        write.StoredKey is { } key && view.Get(ObjectKeys.Of(key))?.Value.Length > WriteSteps.SplicedSizeMax
            ? await context.LargeObjectLocks.AcquireAsync(key.Namespace ?? "", cancellationToken)
            : null;

    // A batch may span namespaces, so it holds a lock for one write at a time.
    private static async ValueTask<Transaction?> PrepareInBatchAsync(
        this PipelineContext context, Write write, StoreView view, CancellationToken cancellationToken)
    {
        var held = await context.LockIfLargeAsync(write, view, cancellationToken);
        try
        {
            return write.Prepare(view);
        }
        finally
        {
            held?.Release();
        }
    }

    /// <param name="conflicted">Receives the writes whose comparisons failed.</param>
    private static async Task ProposeAsync(
        this PipelineContext context,
        List<(Write Write, Transaction Command)> proposed,
        List<Write> conflicted,
        CancellationToken cancellationToken)
    {
        var sizeBytes = proposed.Sum(one => SizeOf(one.Command));
        if (sizeBytes > EntrySizeMax)
        {
            if (proposed is [var (oversized, _)])
            {
                oversized.Rejection = ApiErrors.TooLarge($"the write changes {sizeBytes} bytes of objects at once, and"
                    + $" the limit is {EntrySizeMax}; use fewer or smaller objects, such as a pod's claims");
                return;
            }

            await context.ProposeAsync(proposed[..(proposed.Count / 2)], conflicted, cancellationToken);
            await context.ProposeAsync(proposed[(proposed.Count / 2)..], conflicted, cancellationToken);
            return;
        }

        using var span = WriteTraces.Start("commit");
        foreach (var (_, transaction) in proposed)
        {
            // The first operation is on the object itself.
            if (transaction.Success is not [Operation.Put put, ..]) continue;
            context.Values.NoteWritten(put.Key.Span, put.Value.Span);
        }

        if (proposed is [var (only, command)])
        {
            RecordOutcome(only, only.IsRenewal && sizeBytes <= RenewalSizeMax && !NeedsExemption(command)
                ? await context.ProposeRenewalAsync(command, cancellationToken)
                : await context.ProposeAsync<TransactionResult>(command, cancellationToken));
            return;
        }

        var batch = new Batch([.. proposed.Select(one => one.Command)]);
        var results = (await context.ProposeAsync<BatchResult>(batch, cancellationToken)).Transactions;
        for (var i = 0; i < proposed.Count; i++)
        {
            // A batch does not encode IgnoresQuota.
            if (results[i] is RejectedResult { Rejection: Rejection.NoSpace } && proposed[i].Command.IgnoresQuota)
            {
                await context.ProposeAsync([proposed[i]], conflicted, cancellationToken);
            }
            else
            {
                RecordOutcome(proposed[i].Write, results[i]);
            }
        }

        bool NeedsExemption(Transaction renewal) =>
            renewal.IgnoresQuota && context.Store.Latest.LiveBytes + sizeBytes > context.Store.Latest.QuotaBytes;

        void RecordOutcome(Write write, Result result)
        {
            if (result is RejectedResult rejected) write.Rejection = Proposals.ErrorFor(rejected);
            else if (result is TransactionResult { Succeeded: true } stored) write.Revision = stored.Revision.Value;
            else conflicted.Add(write);
        }
    }

    // An upper bound of the encoded size. The API's writes compare only revisions, and nest nothing.
    private static long SizeOf(Transaction transaction)
    {
        const int Framing = 32;
        long sizeBytes = Framing;
        foreach (var compare in transaction.Compares) sizeBytes += Framing + compare.Key.Length;
        foreach (var operation in transaction.Success)
        {
            sizeBytes += Framing + operation switch
            {
                Operation.Put put => put.Key.Length + put.Value.Length,
                Operation.Delete delete => delete.Key.Length,
                _ => 0,
            };
        }

        return sizeBytes;
    }
}
