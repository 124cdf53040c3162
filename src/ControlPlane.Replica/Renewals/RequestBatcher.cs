using System.Collections.Immutable;
using ControlPlane.Store.Commands;

namespace ControlPlane.Replica.Renewals;

/// <summary>Batches one kind of request into commands, at most one command per window.</summary>
/// <param name="join">Combines requests into one command.</param>
/// <param name="part">Extracts the result of the request at an index from the command's result.</param>
internal sealed class RequestBatcher<T>(
    IReplicatedStore store, TimeProvider time, Func<ImmutableArray<T>, Command> join, Func<Result, int, T, Result> part)
{
    // A node Lease is about 500 bytes, so 256 make a 128 KiB entry, an eighth of an append.
    private const int CountMax = 256;

    private readonly Lock _lock = new();
    private List<Waiter> _waiting = [];
    private bool _isOpen;

    public Task<ProposalOutcome> ProposeAsync(T request, CancellationToken cancellationToken)
    {
        var waiter = new Waiter(request);
        var isFirst = false;
        lock (_lock)
        {
            _waiting.Add(waiter);
            if (!_isOpen) _isOpen = isFirst = true;
        }

        // Fire and forget: the task exits one window after the last request, and reports all failures to the waiters.
        if (isFirst) _ = RunAsync();
        return waiter.Completion.Task.WaitAsync(cancellationToken);
    }

    private async Task RunAsync()
    {
        while (DequeueBatch() is { Count: > 0 } batch)
        {
            // Do not await: a slow commit must not lengthen the next window.
            _ = SendAsync(batch);
            if (batch.Count < CountMax) await Task.Delay(RenewalWindow.Length, time);
        }
    }

    private List<Waiter> DequeueBatch()
    {
        lock (_lock)
        {
            var batch = _waiting;
            _waiting = [];
            if (batch.Count > CountMax)
            {
                _waiting.AddRange(batch[CountMax..]);
                batch.RemoveRange(CountMax, batch.Count - CountMax);
            }

            _isOpen = batch.Count > 0;
            return batch;
        }
    }

    private async Task SendAsync(List<Waiter> batch)
    {
        try
        {
            var outcome = await store.ProposeAsync(
                join([.. batch.Select(waiter => waiter.Request)]), CancellationToken.None);
            for (var index = 0; index < batch.Count; index++)
            {
                batch[index].Completion.SetResult(outcome is ProposalOutcome.Committed(var result)
                    ? new ProposalOutcome.Committed(part(result, index, batch[index].Request))
                    : outcome);
            }
        }
        catch (Exception failure)
        {
            foreach (var waiter in batch) waiter.Completion.TrySetException(failure);
        }
    }

    private sealed class Waiter(T request)
    {
        public T Request { get; } = request;

        public TaskCompletionSource<ProposalOutcome> Completion { get; } = new(
            TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
