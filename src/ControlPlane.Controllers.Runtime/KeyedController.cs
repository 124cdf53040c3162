using System.Collections.Concurrent;
using System.Diagnostics;
using System.Threading.Channels;
using ControlPlane.Client.WorkQueues;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// Processes keys from a work queue: one worker per key at a time, with per-key backoff on failure. An exception
/// affects only its key.
/// </summary>
internal abstract class KeyedController<TKey>(ControllerContext context, string name, int workers)
    : IController, IQueueWorker where TKey : notnull
{
    // A key that needs no write never awaits. Above this backlog, as at the start of a term, workers yield after each
    // key, or they would occupy the thread pool and delay all requests.
    private const int BacklogMin = 16;

    // Conflicts are retried after 5 ms. A cap of ten minutes would take too long to notice a raised quota.
    private static readonly Backoff FailureBackoff = new(TimeSpan.FromMilliseconds(5), TimeSpan.FromMinutes(1), 0.1);

    // The keys of the initial lists, most of which need no work. They join the queue one by one, so that a new change
    // does not wait behind all of them.
    private readonly ConcurrentQueue<TKey> _initialKeys = [];

    public string Name => name;

    public bool IsIdle => Backlog == 0 && Queue.TakenCount == 0;

    protected ControllerContext Context => context;

    protected WorkQueue<TKey> Queue { get; } = new(FailureBackoff, time: context.Time, chance: context.Random);

    private int Backlog => _initialKeys.Count + Queue.Count;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var metrics = new ControllerMetrics(name, () => Backlog);
        try
        {
            await WhenReadyAsync(cancellationToken);
            for (var excess = Queue.Count - BacklogMin; excess > 0 && Queue.TryTake(out var key); excess--)
            {
                _initialKeys.Enqueue(key);
                Queue.Done(key);
            }

            await Task.WhenAll(Enumerable.Range(0, workers).Select(_ => WorkAsync(metrics, cancellationToken)));
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The leadership term has ended.
        }
        finally
        {
            Queue.Dispose();
        }
    }

    /// <summary>Completes when the caches have synced. Until then, every object would appear to be absent.</summary>
    protected abstract Task WhenReadyAsync(CancellationToken cancellationToken);

    /// <summary>Processes one key.</summary>
    protected abstract Task<SyncResult> SyncAsync(TKey key, CancellationToken cancellationToken);

    /// <summary>Returns the object on which to record a key's failure, or null if it no longer exists.</summary>
    protected virtual ResourceObject? ObjectOf(TKey key) => null;

    /// <summary>Of the API's errors, only a rejection by validation or admission concerns the object.</summary>
    protected static bool ConcernsObject(Exception error) =>
        error is not ApiException or ApiException { Status.Code: 400 or 403 or 422 };

    private async Task WorkAsync(ControllerMetrics metrics, CancellationToken cancellationToken)
    {
        for (var turn = 0u; ; turn++)
        {
            if (Backlog > BacklogMin) await Task.Yield();
            // A busy queue takes one every other turn, so that neither kind of key starves.
            if (turn % 2 == 0) TryAddInitialKey();
            while (!_initialKeys.IsEmpty && Queue.Count < workers && TryAddInitialKey()) continue;
            TKey key;
            try
            {
                key = await Queue.DequeueAsync(cancellationToken);
            }
            catch (ChannelClosedException)
            {
                return;
            }

            var started = Stopwatch.GetTimestamp();
            try
            {
                HandleResult(key, await SyncAsync(key, cancellationToken));
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception error)
            {
                // A bug in one reconciler, or one malformed object, must not stop other work or the server.
                var delay = Queue.AddAfterFailure(key);
                ControllerMetrics.CountError(name);
                context.Logger.Failed(error, name, key, delay.TotalSeconds);
                if (ConcernsObject(error) && ObjectOf(key) is { } item)
                {
                    context.Events.RecordFailure(name, item.Key, item.Uid, error);
                }
            }
            finally
            {
                Queue.Done(key);
                metrics.Record(started);
            }
        }
    }

    private bool TryAddInitialKey()
    {
        if (!_initialKeys.TryDequeue(out var key)) return false;
        if (Queue.Add(key)) return true;
        _initialKeys.Enqueue(key);
        return false;
    }

    private void HandleResult(TKey key, SyncResult result)
    {
        if (result.HasFailed)
        {
            // Keep this outside `?.Invoke(…)`, which would skip evaluating its argument and never requeue the key.
            var delay = Queue.AddAfterFailure(key);
            result.OnDelay?.Invoke(delay);
        }
        else if (!result.KeepsBackoff)
        {
            Queue.Forget(key);
        }

        if (result.After is { } after) Queue.AddAfter(key, after);
    }

    /// <summary>The result of processing a key.</summary>
    /// <param name="HasFailed">Whether to retry with backoff.</param>
    /// <param name="After">The requeue delay, or null to wait for a change or the backoff.</param>
    /// <param name="OnDelay">Called with the chosen backoff.</param>
    /// <param name="KeepsBackoff">
    /// Whether to keep the key's backoff despite success, because an earlier failure is unresolved.
    /// </param>
    protected readonly record struct SyncResult(
        bool HasFailed, TimeSpan? After = null, Action<TimeSpan>? OnDelay = null,
        bool KeepsBackoff = false)
    {
        public static SyncResult Done(TimeSpan? after = null, bool keepsBackoff = false) =>
            new(false, after, null, keepsBackoff);

        public static SyncResult Failed(Action<TimeSpan>? onDelay = null) => new(true, null, onDelay);
    }
}
