using System.Collections.Immutable;
using ControlPlane.Api.Quantities;
using ControlPlane.Replica;

namespace ControlPlane.ApiServer.Compact;

/// <summary>Publishes the changes of a table in batches, which all of its watchers share. Thread-safe.</summary>
internal sealed class CompactFeed(CompactTable table, IReplicatedStore store, TimeProvider time)
{
    // A watcher that is further behind catches up from the store's history.
    private const int BatchCountMax = 256, SizeBytesMax = 16 << 20;

    // The pause after a batch is 4 ms per watcher, within these bounds, so a server sends about 250 batches a second.
    private const int PauseMillisecondsMin = 10, PauseMillisecondsMax = 2000;

    private static readonly TimeSpan BookmarkInterval = TimeSpan.FromMinutes(1);

    // Guards the table. Building it takes too long to block the threads of all waiting requests.
    private readonly SemaphoreSlim _gate = new(1, 1);

    // The agents of a restarted server resume from the same few revisions. Guarded by the gate.
    private readonly Dictionary<long, CompactBatch> _catchUps = [];
    private volatile BatchLog _log = new(0, [], []);
    private Task? _publishing;
    private int _watcherCount;

    /// <summary>Returns the parts of a linearizable list.</summary>
    public async Task<List<byte[]>> ListAsync(CancellationToken cancellationToken)
    {
        await store.ReadAsync(cancellationToken);
        return await WithTableAsync(table.EncodeList, cancellationToken);
    }

    /// <summary>Sends the batches after a revision. Returns if the watcher falls too far behind.</summary>
    /// <param name="send">Called as soon as the watch is accepted, if necessary with no bytes.</param>
    /// <exception cref="ApiException">410 if the client must list again.</exception>
    public async Task WatchAsync(
        long after, bool acceptsDeltas, Func<byte[], ValueTask> send, CancellationToken cancellationToken)
    {
        if (after > store.Latest.Revision.Value) await store.ReadAsync(cancellationToken);
        var catchUp = await CatchUpAsync(after, cancellationToken);
        after = catchUp?.Revision ?? after;
        await WithTableAsync(() =>
        {
            if (after < _log.Floor || after > table.Revision)
            {
                throw ApiErrors.Expired($"resource version {after} is not in this server's history: list again");
            }

            using (ExecutionContext.SuppressFlow()) _publishing ??= Task.Run(PublishAsync, CancellationToken.None);
            return Interlocked.Increment(ref _watcherCount);
        }, cancellationToken);
        try
        {
            if (catchUp is not null) await send(catchUp.Events);
            var idle = Array.Empty<byte>();
            for (var log = _log; after >= log.Floor; log = _log, idle = log.Bookmark)
            {
                var next = log.Batches.Length;
                while (next > 0 && log.Batches[next - 1].Revision > after) next--;
                if (next == log.Batches.Length) await send(idle);
                for (; next < log.Batches.Length; after = log.Batches[next++].Revision)
                {
                    var batch = log.Batches[next];
                    await send(acceptsDeltas && after < batch.FirstChange ? batch.Deltas : batch.Events);
                }

                await log.Replaced.Task.WaitAsync(cancellationToken);
            }
        }
        finally
        {
            Interlocked.Decrement(ref _watcherCount);
        }
    }

    /// <summary>Returns the events that lead from a revision into the batches, if needed and possible.</summary>
    private async Task<CompactBatch?> CatchUpAsync(long after, CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            await AdvanceAsync();
            if (after >= _log.Floor) return null;
            if (_catchUps.TryGetValue(after, out var batch)) return batch;
            if (_catchUps.Count >= BatchCountMax || _catchUps.Values.Sum(one => one.Events.Length) > SizeBytesMax)
            {
                _catchUps.Clear();
            }

            batch = await Task.Factory.StartNew(
                () => table.EncodeSince(after, store.Latest), TaskCreationOptions.LongRunning);
            return batch is null ? null : _catchUps[after] = batch;
        }
        finally
        {
            _gate.Release();
        }
    }

    // Ends within a minute of the last watcher.
    private async Task PublishAsync()
    {
        var publishedAt = time.GetTimestamp();
        try
        {
            while (await WithTableAsync(Step, CancellationToken.None) is var (revision, pause))
            {
                await Task.Delay(
                    Saturating.Seconds(Math.Clamp(pause, PauseMillisecondsMin, PauseMillisecondsMax) / 1000.0), time);
                using var timeout = new CancellationTokenSource(BookmarkInterval / 2, time);
                try
                {
                    await store.WaitForChangeAsync(new(revision), timeout.Token);
                }
                catch (OperationCanceledException) when (timeout.IsCancellationRequested)
                {
                    // The store is idle, and a bookmark may be due.
                }
            }
        }
        catch (Exception error)
        {
            // Fail the watches, whose requests log the error. The next watch starts this loop again.
            await _gate.WaitAsync();
            var old = _log;
            _log = new(old.Floor, old.Batches, old.Bookmark);
            _publishing = null;
            old.Replaced.SetException(error);
            _gate.Release();
        }

        (long Revision, int Pause)? Step()
        {
            if (_watcherCount == 0)
            {
                _publishing = null;
                return null;
            }

            var pause = table.HasChanges ? 4 * _watcherCount : 0;
            if (table.HasChanges || time.GetElapsedTime(publishedAt) >= BookmarkInterval)
            {
                Publish();
                publishedAt = time.GetTimestamp();
            }

            return (table.Revision, pause);
        }
    }

    private async Task<T> WithTableAsync<T>(Func<T> use, CancellationToken cancellationToken)
    {
        await _gate.WaitAsync(cancellationToken);
        try
        {
            await AdvanceAsync();
            return use();
        }
        finally
        {
            _gate.Release();
        }
    }

    private async ValueTask AdvanceAsync()
    {
        await table.AdvanceAsync(store.Latest);
        if (table.BuiltAt > _log.Floor || (table.HasChanges && _publishing is null)) Publish();
    }

    private void Publish()
    {
        var old = _log;
        var (floor, batches) = table.BuiltAt > old.Floor ? (table.BuiltAt, []) : (old.Floor, old.Batches);
        while (batches.Length >= BatchCountMax || batches.Sum(batch => batch.Events.Length) > SizeBytesMax)
        {
            floor = batches[0].Revision;
            batches = batches.RemoveAt(0);
        }

        if (floor > old.Floor) _catchUps.Clear();
        if (table.HasChanges) batches = batches.Add(table.DrainEvents());
        _log = new(floor, batches, table.DrainEvents().Events);
        old.Replaced.SetResult();
    }

    /// <param name="Floor">Every published change above this revision is in a batch.</param>
    private sealed record BatchLog(long Floor, ImmutableArray<CompactBatch> Batches, byte[] Bookmark)
    {
        public TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
