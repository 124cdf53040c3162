using System.IO.Pipelines;
using ControlPlane.ApiServer.Watches;

namespace ControlPlane.ApiServer.Http;

/// <summary>
/// Sends the changes of one cursor, and its bookmarks. While the watcher is caught up, its task can park and leave the
/// delivery to the feed's <see cref="WatchBroadcaster"/>. The two never run at the same time (ADR 197).
/// </summary>
/// <param name="cancellationToken">Ends the watch.</param>
internal sealed class WatchSender(
    PipeWriter output, WatchFrames frames, WatchCursor cursor, TimeProvider time, CancellationToken cancellationToken)
    : IBroadcastReceiver
{
    /// <summary>Kubernetes' interval. A client that resumes is at most a minute of history behind.</summary>
    public static readonly TimeSpan BookmarkInterval = TimeSpan.FromMinutes(1);

    private const int ChangesPerRead = 256;

    // The work for one watcher in one pass of the broadcaster, during which the others wait.
    private const int BroadcastChangesMax = 64, BroadcastSizeBytesMax = 2 * ChunkedWriter.SizeBytes;

    // Read from the cursor, but not written yet.
    private readonly List<SelectedChange> _changes = [];

    // A delivery that the broadcaster started and did not wait for.
    private Task? _unfinished;

    public bool AllowsBookmarks { get; init; }

    /// <summary>
    /// Called in the watcher's own task after each read, and may modify the changes. Its error ends the watch.
    /// </summary>
    public Func<List<SelectedChange>, ValueTask>? Prepare { get; init; }

    /// <summary>
    /// Whether the broadcaster may deliver. It skips <see cref="Prepare"/>, and needs
    /// <see cref="WatchFrames.AreShareable"/>.
    /// </summary>
    public bool AllowsBroadcast { get; init; }

    /// <summary>Runs until the watch is canceled, its feed ends, or an error event has been sent.</summary>
    public async Task RunAsync()
    {
        await using var cancelled = cancellationToken.UnsafeRegister(
            static state => ((WatchCursor)state!).Wake(), cursor);
        await using var ticker = AllowsBookmarks
            ? time.CreateTimer(static state => ((WatchCursor)state!).Wake(), cursor, BookmarkInterval, BookmarkInterval)
            : null;
        var bookmarked = time.GetTimestamp();
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                cursor.Read(_changes, ChangesPerRead);
                if (Prepare is not null) await Prepare(_changes);
            }
            catch (ApiException exception)
            {
                frames.WriteError(output, exception.Status);
                await output.SendAsync(cancellationToken);
                return;
            }

            var isCaughtUp = _changes.Count == 0;
            for (var i = 0; i < _changes.Count; i++)
            {
                var change = _changes[i];
                // A slow reader can block here for a long time, so release the changes already sent.
                _changes[i] = default;
                await frames.WriteAsync(output, change.Type, change.Encodings, change.Revision, cancellationToken);
            }

            _changes.Clear();
            if (AllowsBookmarks && time.GetElapsedTime(bookmarked) >= BookmarkInterval)
            {
                bookmarked = time.GetTimestamp();
                frames.WriteBookmark(output, cursor.Revision, isSnapshotEnd: false);
            }

            // Backpressure blocks only this watch. Later changes stay in the feed until it reads them.
            if (output.UnflushedBytes > 0) await output.SendAsync(cancellationToken);
            if (cursor.HasEnded) return;
            if (isCaughtUp) await (AllowsBroadcast ? ParkAsync() : cursor.WaitAsync());
        }
    }

    bool IBroadcastReceiver.TryDeliver()
    {
        var delivery = DeliverAsync();
        if (delivery.IsCompletedSuccessfully) return delivery.Result;
        _unfinished = delivery.AsTask();
        return false;
    }

    private async ValueTask ParkAsync()
    {
        await cursor.ParkAsync(this);
        if (_unfinished is not { } delivery) return;
        _unfinished = null;
        await delivery;
    }

    /// <returns>False if the changes are left to the watcher's own task.</returns>
    private async ValueTask<bool> DeliverAsync()
    {
        if (cancellationToken.IsCancellationRequested) return false;
        if (!cursor.TryReadRecent(_changes, BroadcastChangesMax) || SizeBytes() > BroadcastSizeBytesMax) return false;
        if (_changes is [var only])
        {
            // One call writes and flushes, because each takes the connection's locks.
            _changes.Clear();
            await output.WriteChunkedAsync(frames.SharedFrameOf(only), cancellationToken);
        }
        else if (_changes.Count > 0)
        {
            // A cancellation between two of them could end the stream in the middle of a revision.
            WriteAll();
            _changes.Clear();
            await output.SendAsync(cancellationToken);
        }

        return true;
    }

    // One write for all changes, because each takes the stream's lock twice.
    private void WriteAll()
    {
        var sizeBytes = 0;
        foreach (var change in _changes) sizeBytes += frames.SharedFrameOf(change).Length;
        var free = output.GetSpan(sizeBytes);
        foreach (var change in _changes)
        {
            var frame = frames.SharedFrameOf(change).Span;
            frame.CopyTo(free);
            free = free[frame.Length..];
        }

        output.Advance(sizeBytes);
    }

    private long SizeBytes()
    {
        long sizeBytes = 0;
        foreach (var change in _changes) sizeBytes += change.Change.SizeBytes;
        return sizeBytes;
    }
}
