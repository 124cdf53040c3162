using ControlPlane.Replica.Codecs;
using ControlPlane.Store;
using ControlPlane.Store.Histories;
using ControlPlane.Store.States;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Histories;

/// <summary>
/// Moves a member's older history from the heap to scratch files (ADR 153). Synchronous and not thread-safe, but any
/// thread may read the archived chunks through a view.
/// </summary>
/// <param name="createFile">Creates a file that disappears when it is closed.</param>
/// <param name="onUnreadable">Called on a reader's thread, once for each chunk that cannot be read.</param>
internal sealed class HistoryArchive(Func<IStorageFile> createFile, Action<Exception> onUnreadable) : IDisposable
{
    // A larger chunk is one huge revision, which is not worth its memory.
    private const long CachedChunkBytesMax = 2 << 20;

    private readonly List<ArchiveSegment> _segments = [];
    private readonly FrameBuffer _buffer = new(4 << 10);
    private readonly Action<Exception> _onUnreadable = onUnreadable;

    // A direct-mapped cache, because watchers read a chunk in several batches, and often resume together.
    private readonly Decoded?[] _cache = new Decoded?[16];
    private Revision _through;
    private long _chunkCount;

    /// <summary>The size at which a new file starts. Disk space is freed in whole files.</summary>
    public long SegmentBytes { get; init; } = 32 << 20;

    /// <summary>
    /// The size of the recent history that stays in memory. By default a quarter of the live data, from 512 KiB to
    /// 64 MiB: a large cluster has many watchers that resume at once.
    /// </summary>
    public long? ResidentBytes { get; init; }

    /// <summary>Returns whether <see cref="Step"/> has something to do.</summary>
    public bool IsDue(StoreView latest) => HasObsoleteSegment(latest) || NextChunk(latest) is not null;

    /// <summary>Frees the files that history no longer reaches, and archives one chunk if one is due.</summary>
    /// <exception cref="IOException">The chunk stays in memory, and a later call retries it.</exception>
    public void Step(StoreView latest)
    {
        while (HasObsoleteSegment(latest))
        {
            _segments[0].Dispose();
            _segments.RemoveAt(0);
            Array.Clear(_cache);
        }

        if (NextChunk(latest) is not { } chunk) return;
        if (_segments.Count == 0 || _segments[^1].Length >= SegmentBytes) _segments.Add(new(createFile()));
        var offsets = _segments[^1].Append(chunk.Slots.Span, _buffer);
        _through = chunk.LastRevision;
        chunk.MoveTo(new Extent(this, _chunkCount++, _segments[^1], offsets, chunk.Slots.Length, _through));
    }

    public void Dispose()
    {
        foreach (var segment in _segments) segment.Dispose();
    }

    private bool HasObsoleteSegment(StoreView latest) =>
        _segments.Count > 0 && _segments[0].LastRevision < latest.OldestChange;

    private HistoryChunk? NextChunk(StoreView latest) =>
        latest.NextToArchive(_through, ResidentBytes ?? Math.Clamp(latest.LiveBytes / 4, 512 << 10, 64 << 20));

    private sealed record Decoded(long Number, HistorySlot[] Slots);

    private sealed class Extent(
        HistoryArchive archive, long number, ArchiveSegment segment, long[] offsets, int count, Revision last)
        : IArchivedChunk
    {
        private int _isReported;

        public HistorySlot[]? Load()
        {
            ref var cached = ref archive._cache[number % archive._cache.Length];
            if (Volatile.Read(ref cached) is { } hit && hit.Number == number) return hit.Slots;
            try
            {
                var slots = segment.Read(offsets, count, last);
                if (offsets[^1] - offsets[0] <= CachedChunkBytesMax) Volatile.Write(ref cached, new(number, slots));
                return slots;
            }
            catch (ObjectDisposedException)
            {
                // Compacted after the reader got its view.
                return null;
            }
            catch (Exception problem) when (problem is IOException or InvalidDataException)
            {
                if (Interlocked.Exchange(ref _isReported, 1) == 0) archive._onUnreadable(problem);
                return null;
            }
        }
    }
}
