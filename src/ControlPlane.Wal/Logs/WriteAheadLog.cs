using System.Buffers.Binary;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Logs;

/// <summary>
/// A member's write-ahead log. Stores entries, term, vote and commit index as checksummed, chained records in
/// preallocated segments.
/// </summary>
/// <remarks>
/// Nothing is durable until <see cref="Sync"/> returns. One thread writes. <see cref="Sync"/> may run concurrently on
/// another, and covers everything appended before the call. A failed write or fsync is fatal: see
/// <see cref="StorageFailedException"/>.
/// </remarks>
public sealed class WriteAheadLog : IDisposable
{
    private const int BufferSizeMin = 4 << 10;

    /// <summary>1 MiB. A larger batch is written in several calls, whose overhead is negligible at that size.</summary>
    private const int BufferSizeMax = 1 << 20;

    // Held for in-memory work and file reads, never while syncing the tail. Lock order: _syncGate, then _gate.
    private readonly Lock _gate = new();
    private readonly Lock _syncGate = new();
    private readonly FsyncGuard _fileSync = new();
    private readonly SegmentFiles _files;
    private readonly DurableMark _mark;
    private readonly LogContent _content;
    private readonly List<Segment> _segments;
    private byte[] _buffer = new byte[BufferSizeMin];
    private int _buffered;
    private long _end;
    private uint _chain;
    private StorageFailedException? _failure;

    private WriteAheadLog(SegmentFiles files, DurableMark mark, LogRecovery recovery)
    {
        _files = files;
        _mark = mark;
        _segments = recovery.Segments;
        _content = recovery.Content;
        _end = recovery.End;
        _chain = recovery.Chain;
        TornBytes = recovery.TornBytes;
    }

    /// <summary>Opens the WAL in a directory, or creates an empty one.</summary>
    /// <exception cref="DamagedException">Acknowledged data is missing or corrupt. Nothing was changed.</exception>
    /// <exception cref="StorageFailedException">Reading, truncating or syncing the tail failed.</exception>
    /// <exception cref="StorageFullException">There is no space for the first segment.</exception>
    public static WriteAheadLog Open(IStorageDirectory directory, LogOptions? options = null)
    {
        var files = new SegmentFiles(directory, options ?? new LogOptions());
        var sequences = files.Find();
        if (sequences.Count == 0)
        {
            if (directory.Exists(DurableMark.FileName))
            {
                throw new DamagedException(
                    Path.Combine(directory.Path, DurableMark.FileName), 0,
                    "a log was written here, but its segments are gone", LogAdvice.Repair);
            }

            files.Create(new SegmentHeader(0, 1, 0, LogPoint.Zero, LogPoint.Zero, HardState.Zero), 0).Dispose();
            sequences = [1];
        }

        var mark = DurableMark.Open(directory);
        try
        {
            var recovery = LogRecovery.Run(directory, sequences, mark);
            files.RefillReserve();
            return new WriteAheadLog(files, mark, recovery);
        }
        catch
        {
            mark.Dispose();
            throw;
        }
    }

    /// <summary>The last appended term, vote and commit index.</summary>
    public HardState HardState
    {
        get { lock (_gate) return _content.HardState; }
    }

    /// <summary>
    /// The last entry covered by a snapshot, or <see cref="LogPoint.Zero"/> if nothing was compacted.
    /// </summary>
    public LogPoint Base
    {
        get { lock (_gate) return _content.Base; }
    }

    /// <summary>The last appended entry, or <see cref="Base"/> if no entry follows it.</summary>
    public LogPoint Last
    {
        get { lock (_gate) return _content.Last; }
    }

    /// <summary>The size of the torn tail that was truncated on open. 0 after a clean shutdown.</summary>
    public long TornBytes { get; }

    /// <summary>The size of the segments on disk, excluding spares.</summary>
    public long SizeBytes
    {
        get { lock (_gate) return _segments.Sum(segment => segment.Capacity); }
    }

    /// <summary>
    /// Returns the term of the entry or base at <paramref name="index"/>, or null if it is compacted or does not exist
    /// yet.
    /// </summary>
    public ulong? TermAt(ulong index)
    {
        lock (_gate) return _content.TermAt(index);
    }

    /// <summary>
    /// Returns the earliest point after which the entries up to <paramref name="through"/> stay within
    /// <paramref name="countMax"/> entries and <paramref name="payloadBytesMax"/> payload bytes. Never earlier than the
    /// base.
    /// </summary>
    public LogPoint PointBefore(ulong through, long countMax, long payloadBytesMax)
    {
        lock (_gate)
        {
            var point = through;
            long payloadBytes = 0;
            while (_content.Index.Contains(point) && through - point < (ulong)countMax)
            {
                payloadBytes += _content.Index[point].PayloadLength;
                if (payloadBytes > payloadBytesMax) break;
                point--;
            }

            return _content.TermAt(point) is { } term ? new LogPoint(point, term) : _content.Base;
        }
    }

    /// <summary>Appends the term, vote and commit index.</summary>
    public void Append(HardState hardState) => Append(hardState, []);

    /// <summary>Appends entries.</summary>
    public void Append(ReadOnlySpan<LogEntry> entries) => Append(null, entries);

    /// <summary>
    /// Appends the hard state, if given, and then the entries, in one write. If the first entry is at or below
    /// <see cref="Last"/>, the log is truncated there first.
    /// </summary>
    /// <param name="entries">
    /// Consecutive entries. The first must be above <see cref="Base"/> and the commit index, and at most one above
    /// <see cref="Last"/>. The payloads are copied before the call returns.
    /// </param>
    /// <exception cref="ArgumentException">The entries do not continue the log. Nothing was written.</exception>
    /// <exception cref="StorageFullException">
    /// There is no space for another segment. Earlier entries were appended, and the call can be retried.
    /// </exception>
    /// <exception cref="StorageFailedException">A write failed. This is fatal.</exception>
    public void Append(HardState? hardState, ReadOnlySpan<LogEntry> entries)
    {
        lock (_gate)
        {
            ThrowIfFailed();
            ValidateEntries(entries);
            if (hardState is { } state) AddHardState(state);
            foreach (var entry in entries)
                Add(RecordKind.Entry, entry.Kind, entry.Term, entry.Index, entry.Payload.Span);
            Flush();
        }
    }

    /// <summary>Blocks until everything appended before the call is durable.</summary>
    /// <exception cref="StorageFailedException">
    /// The fsync failed. This is fatal: the disk contents are unknown until the next start.
    /// </exception>
    public void Sync()
    {
        lock (_syncGate) SyncAppended();
    }

    /// <summary>
    /// Reads entries in [<paramref name="from"/>, <paramref name="end"/>) up to <paramref name="payloadBytesMax"/>, but
    /// at least one.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">
    /// <paramref name="from"/> is compacted or does not exist yet.
    /// </exception>
    /// <exception cref="DamagedException">An entry is corrupt.</exception>
    public IReadOnlyList<LogEntry> Read(ulong from, ulong end, long payloadBytesMax)
    {
        lock (_gate)
        {
            ThrowIfFailed();
            if (!_content.Index.Contains(from))
                throw new ArgumentOutOfRangeException(
                    nameof(from), from, $"the log holds entries {_content.Index.First} to {_content.Last.Index}");
            return EntryReader.Read(
                _content.Index, _segments, from, Math.Min(end, _content.Index.End), payloadBytesMax);
        }
    }

    /// <summary>
    /// Discards the entries up to <paramref name="index"/>, which a durable snapshot must cover, and frees unused
    /// segments. Idempotent, and durable on return.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">
    /// The entry at <paramref name="index"/> does not exist yet.
    /// </exception>
    public void Compact(ulong index)
    {
        lock (_syncGate)
        {
            lock (_gate)
            {
                ThrowIfFailed();
                if (index <= _content.Base.Index) return;
                var term = _content.TermAt(index)
                    ?? throw new ArgumentOutOfRangeException(
                        nameof(index), index, $"the last entry is {_content.Last.Index}");
                Add(RecordKind.Base, 0, term, index, []);
                Flush();
            }

            FreeSegments();
        }
    }

    /// <summary>
    /// Discards all entries and continues the log after a durable snapshot that ends at <paramref name="point"/>.
    /// Durable on return.
    /// </summary>
    /// <param name="hardState">
    /// The hard state to write with it. Its commit index must be at least the point's index.
    /// </param>
    public void Reset(LogPoint point, HardState hardState)
    {
        lock (_syncGate)
        {
            lock (_gate)
            {
                ThrowIfFailed();
                if (point.Index < _content.Base.Index)
                    throw new ArgumentOutOfRangeException(
                        nameof(point), point, $"the log is already based on {_content.Base}");
                Add(RecordKind.Reset, 0, point.Term, point.Index, []);
                AddHardState(hardState);
                Flush();
            }

            FreeSegments();
        }
    }

    /// <summary>
    /// Continues in a new file and stops recycling the existing ones, whose old records would otherwise remain.
    /// </summary>
    /// <returns>The index with which <see cref="Purge"/> deletes the existing files.</returns>
    /// <exception cref="StorageFullException">There is no space for another segment.</exception>
    public ulong StartFreshSegment()
    {
        lock (_gate)
        {
            ThrowIfFailed();
            // No two segments may start at the same position.
            AddHardState(_content.HardState);
            Flush();
            _files.RecycleOnlyFrom(_segments[^1].Sequence + 1);
            Roll(0);
            return _content.Last.Index;
        }
    }

    /// <summary>Lets the next segment come from the reserve if the disk has no space for it. Thread-safe.</summary>
    public void PermitReserve() => _files.Reserve.Permit();

    /// <summary>Like <see cref="Compact"/>, but also frees segments if the index is already compacted.</summary>
    public void Purge(ulong index)
    {
        Compact(index);
        lock (_syncGate) FreeSegments();
    }

    /// <summary>Closes the files without syncing pending appends.</summary>
    public void Dispose()
    {
        lock (_syncGate)
        {
            lock (_gate)
            {
                try
                {
                    if (_failure is null) _mark.Sync();
                }
                catch (IOException exception)
                {
                    // The mark only helps to distinguish corruption from a torn write. An older mark is still valid.
                    _failure = new StorageFailedException($"sync {DurableMark.FileName}", exception);
                }

                _mark.Dispose();
                foreach (var segment in _segments) segment.Dispose();
            }
        }
    }

    private void ThrowIfFailed()
    {
        if (_failure is not null) throw new StorageFailedException(_failure.Attempted, _failure.InnerException!);
    }

    private void ValidateEntries(ReadOnlySpan<LogEntry> entries)
    {
        if (entries.IsEmpty) return;
        var first = entries[0].Index;
        if (first <= _content.Base.Index || first > _content.Last.Index + 1)
            throw new ArgumentException(
                $"entry {first} does not follow base {_content.Base} and last {_content.Last}", nameof(entries));
        // Replacing a committed entry would lose an acknowledged write (Raft §5.4).
        if (first <= _content.HardState.Commit && first <= _content.Last.Index)
            throw new ArgumentException(
                $"entry {first} would replace a committed one; the commit is {_content.HardState.Commit}",
                nameof(entries));
        for (var index = 0; index < entries.Length; index++)
        {
            if (entries[index].Index != first + (ulong)index)
            {
                throw new ArgumentException(
                    $"entry {entries[index].Index} follows entry {first + (ulong)index - 1}", nameof(entries));
            }

            if (entries[index].Payload.Length > RecordHeader.PayloadLengthMax)
                throw new ArgumentException(
                    $"entry {entries[index].Index} has {entries[index].Payload.Length} bytes, the limit is " +
                    $"{RecordHeader.PayloadLengthMax}",
                    nameof(entries));
        }
    }

    private void AddHardState(HardState state)
    {
        Span<byte> vote = stackalloc byte[8];
        BinaryPrimitives.WriteUInt64LittleEndian(vote, state.Vote);
        Add(RecordKind.HardState, 0, state.Term, state.Commit, vote);
    }

    /// <summary>Buffers one record, rolling over first if the segment is full.</summary>
    private void Add(RecordKind kind, byte entryKind, ulong term, ulong index, ReadOnlySpan<byte> payload)
    {
        var size = RecordHeader.SizeOf(payload.Length);
        if (_segments[^1].OffsetOf(_end) + size > _segments[^1].Capacity)
        {
            Flush();
            Roll(size);
        }

        EnsureCapacity(size);
        var header = new RecordHeader(_chain, payload.Length, kind, entryKind, _end, _mark.Position, term, index);
        _chain = header.Write(_buffer.AsSpan(_buffered, size), payload);
        _buffered += size;
        _end += size;
        var contradiction = _content.Apply(header, payload);
        Invariant.That(contradiction is null);
    }

    private void Flush()
    {
        if (_buffered == 0) return;
        var segment = _segments[^1];
        var offset = segment.OffsetOf(_end - _buffered);
        try
        {
            segment.File.Write(offset, _buffer.AsSpan(0, _buffered));
        }
        catch (IOException exception)
        {
            throw Fail($"append to {segment.Path} at offset {offset}", exception);
        }

        _buffered = 0;
        // Do not retain the buffer of an occasional large entry.
        if (_buffer.Length > BufferSizeMax) _buffer = new byte[BufferSizeMin];
    }

    private void EnsureCapacity(int size)
    {
        if (_buffered + size <= _buffer.Length) return;
        if (_buffered + size > BufferSizeMax) Flush();
        Array.Resize(ref _buffer, Math.Max(_buffered + size, Math.Min(2 * _buffer.Length, BufferSizeMax)));
    }

    /// <summary>
    /// Rolls over to the next segment. Syncs the current one first, so that only the last segment can contain a torn
    /// write.
    /// </summary>
    private void Roll(int recordSize)
    {
        var full = _segments[^1];
        try
        {
            _fileSync.Sync(full.File);
            _mark.Write(_end, _chain);
        }
        catch (IOException exception)
        {
            throw Fail($"sync {full.Path}", exception);
        }

        var header = new SegmentHeader(
            _chain, full.Sequence + 1, _end, _content.Base, _content.Last, _content.HardState);
        var next = _files.Create(
            header, SegmentHeader.Size + recordSize, exception => Fail($"create segment {header.Sequence}", exception));
        _segments.Add(next);
        _chain = header.Write(stackalloc byte[SegmentHeader.Size]);
    }

    private void SyncAppended()
    {
        Segment tail;
        long end;
        uint chain;
        lock (_gate)
        {
            ThrowIfFailed();
            tail = _segments[^1];
            end = _end;
            chain = _chain;
            if (end == _mark.Position) return;
        }

        try
        {
            _fileSync.Sync(tail.File);
            lock (_gate)
            {
                // A concurrent rollover may already have synced further.
                if (end > _mark.Position) _mark.Write(end, chain);
            }
        }
        catch (IOException exception)
        {
            lock (_gate) throw Fail($"sync {tail.Path}", exception);
        }
    }

    private void FreeSegments()
    {
        // The base must be durable before the segments below it are freed.
        SyncAppended();
        lock (_gate)
        {
            var index = _content.Index;
            var needed = index.Count == 0 ? _end : index[index.First].Position;
            var count = 0;
            while (count < _segments.Count - 1 && _segments[count + 1].Start <= needed) count++;
            if (count == 0) return;
            try
            {
                _files.Free(_segments.GetRange(0, count));
            }
            catch (IOException exception)
            {
                throw Fail($"free segments up to {_segments[count - 1].Path}", exception);
            }

            _segments.RemoveRange(0, count);
        }
    }

    private StorageFailedException Fail(string attempted, IOException exception) =>
        _failure = new StorageFailedException(attempted, exception);
}
