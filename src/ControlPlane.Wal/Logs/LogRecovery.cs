using System.Runtime.InteropServices;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Logs;

/// <summary>
/// Replays the segments, distinguishes a torn tail from corruption, and prepares the last segment for appending.
/// </summary>
/// <remarks>
/// An invalid record at the end of the last segment is either a torn write or corruption. A torn write was never
/// reported as durable, so it is truncated. Corruption of acknowledged data fails recovery. A record counts as
/// acknowledged if a later synced position is known: from the durable mark, from a later segment (a rollover syncs
/// first), or from the header of a later intact record.
/// </remarks>
internal sealed unsafe class LogRecovery
{
    private readonly IStorageDirectory _directory;
    private readonly DurableMark _mark;

    // Native memory, because the large object heap would keep a segment's worth of pages resident after recovery.
    private void* _buffer;

    private LogRecovery(IStorageDirectory directory, DurableMark mark)
    {
        _directory = directory;
        _mark = mark;
    }

    public List<Segment> Segments { get; } = [];

    public LogContent Content { get; private set; } = new(LogPoint.Zero, LogPoint.Zero, HardState.Zero);

    /// <summary>The position after the last record.</summary>
    public long End { get; private set; }

    /// <summary>The checksum of the last record.</summary>
    public uint Chain { get; private set; }

    /// <summary>The size of the torn tail that was truncated. 0 after a clean shutdown.</summary>
    public long TornBytes { get; private set; }

    /// <param name="sequences">The existing segment numbers in ascending order. Not empty.</param>
    /// <exception cref="DamagedException">Acknowledged data is missing or corrupt.</exception>
    public static LogRecovery Run(IStorageDirectory directory, IReadOnlyList<ulong> sequences, DurableMark mark)
    {
        var recovery = new LogRecovery(directory, mark);
        try
        {
            recovery.Run(sequences);
            return recovery;
        }
        catch
        {
            foreach (var segment in recovery.Segments) segment.Dispose();
            throw;
        }
        finally
        {
            NativeMemory.Free(recovery._buffer);
        }
    }

    private void Run(IReadOnlyList<ulong> sequences)
    {
        // Segment deletions are not synced individually, so a crash may leave old segments before a gap. Use only the
        // last contiguous run.
        var first = sequences.Count - 1;
        while (first > 0 && sequences[first - 1] + 1 == sequences[first]) first--;

        var headerChecksums = new List<uint>();
        foreach (var sequence in sequences.Skip(first))
        {
            Segments.Add(Open(sequence, out var checksum));
            headerChecksums.Add(checksum);
        }

        var start = Segments[0].Header;
        Content = new LogContent(start.Base, start.Last, start.HardState);
        End = start.Position;
        for (var index = 0; index < Segments.Count; index++)
        {
            if (index > 0) RequireContinuity(Segments[index]);
            Chain = headerChecksums[index];
            Scan(Segments[index], isLast: index == Segments.Count - 1);
        }

        if (Content.Index.First > Content.Base.Index + 1)
        {
            throw new DamagedException(
                Segments[0].Path, 0,
                $"the log begins with entry {Content.Index.First}, but its snapshot ends at {Content.Base.Index}: " +
                "segments before this one are missing",
                LogAdvice.Repair);
        }

        foreach (var sequence in sequences.Take(first)) _directory.Delete(SegmentNames.Of(sequence));
    }

    private Segment Open(ulong sequence, out uint checksum)
    {
        var name = SegmentNames.Of(sequence);
        var path = Path.Combine(_directory.Path, name);
        var file = _directory.Open(name);
        try
        {
            return new Segment(file, path, SegmentHeader.Read(file, path, sequence, out checksum), file.Length);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    private void RequireContinuity(Segment segment)
    {
        var header = segment.Header;
        string? problem = null;
        if (header.Previous != Chain) problem = "the segment does not continue the one before it";
        else if (header.Base != Content.Base || header.Last != Content.Last || header.HardState != Content.HardState)
            problem =
                $"the segment starts after entry {header.Last} and {header.HardState}, but the one before it " +
                $"ends at {Content.Last} and {Content.HardState}";
        if (problem is not null) throw new DamagedException(segment.Path, 0, problem, LogAdvice.Repair);
    }

    private void Scan(Segment segment, bool isLast)
    {
        var bytes = ReadAll(segment);
        var offset = SegmentHeader.Size;
        var end = isLast ? long.MaxValue : Segments[Segments.IndexOf(segment) + 1].Start;
        string? problem = null;
        while (End < end)
        {
            // At the start of a segment the chain is the header's checksum, and the link to the previous segment is
            // checked instead.
            if (End == _mark.Position && End > segment.Start && Chain != _mark.Chain)
                throw Damaged(segment, offset, "the checksum chain differs from the one last synced at this position");
            problem = ValidateRecord(bytes, offset, out var header, out var checksum);
            if (problem is not null) break;
            var contradiction = Content.Apply(header, bytes.Slice(offset + RecordHeader.Size, header.PayloadLength));
            if (contradiction is not null) throw Damaged(segment, offset, contradiction);
            Chain = checksum;
            offset += RecordHeader.SizeOf(header.PayloadLength);
            End = segment.PositionOf(offset);
        }

        if (isLast) RepairTail(segment, bytes, offset, problem ?? "the file ends");
        else if (problem is not null || End != end)
            throw Damaged(
                segment, offset,
                $"{problem ?? "a record reaches beyond the segment's end"}, but a later segment exists");
    }

    private Span<byte> ReadAll(Segment segment)
    {
        var length = (int)Math.Min(segment.Capacity, int.MaxValue);
        _buffer = NativeMemory.Realloc(_buffer, (nuint)length);
        var bytes = new Span<byte>(_buffer, length);
        bytes[segment.File.Read(0, bytes)..].Clear();
        return bytes;
    }

    /// <summary>
    /// Returns the reason why there is no valid record at <paramref name="offset"/>, or null if there is one.
    /// </summary>
    private string? ValidateRecord(ReadOnlySpan<byte> bytes, int offset, out RecordHeader header, out uint checksum)
    {
        checksum = 0;
        var rest = bytes[offset..];
        if (!RecordHeader.TryRead(rest, End, out header))
            return rest.Length >= RecordHeader.Size && rest[..RecordHeader.Size].ContainsAnyExcept((byte)0)
                ? "the record header is invalid for this position"
                : "there is no record";
        var size = RecordHeader.SizeOf(header.PayloadLength);
        if (size > rest.Length) return "the record is longer than the segment";
        if (!RecordHeader.IsIntact(rest[..size], out checksum)) return "the record does not match its checksum";
        return header.Previous == Chain ? null : "the record does not continue the one before it";
    }

    private void RepairTail(Segment segment, ReadOnlySpan<byte> bytes, int offset, string problem)
    {
        if (_mark.Position > End)
            throw Damaged(
                segment, offset, $"{problem}, but the log was synced up to {_mark.Position - End} bytes further");
        if (FindProofOfSync(segment, bytes, offset) is { } witness)
            throw Damaged(
                segment, offset,
                $"{problem}, but the record at offset {witness} was written after this one was synced");

        try
        {
            var rest = bytes[offset..].TrimEnd((byte)0);
            if (!rest.IsEmpty)
            {
                // Erase the remains of a torn write, which could otherwise look like the continuation of later records.
                segment.File.Truncate(offset);
                segment.File.Allocate(segment.Capacity);
                if (RecordHeader.TryRead(bytes[offset..], End, out _)) TornBytes = rest.Length;
            }

            // After a failed fsync, bytes past the mark may exist only as clean pages in the page cache. Rewrite them,
            // so that the next fsync flushes them.
            var known = (int)Math.Clamp(segment.OffsetOf(_mark.Position), SegmentHeader.Size, offset);
            if (known < offset) segment.File.Write(known, bytes.Slice(known, offset - known));
            segment.File.Sync();
            // Sync the file name too: the directory fsync after the rename may have failed.
            _directory.Sync();
            _mark.Write(End, Chain);
        }
        catch (IOException exception)
        {
            throw new StorageFailedException($"truncate and sync {segment.Path} at offset {offset}", exception);
        }
    }

    /// <summary>
    /// Returns the offset of an intact record after <paramref name="offset"/> which proves that the log was already
    /// synced past that offset.
    /// </summary>
    private long? FindProofOfSync(Segment segment, ReadOnlySpan<byte> bytes, int offset)
    {
        for (var at = offset; at + RecordHeader.Size <= bytes.Length; at += 8)
        {
            var zeros = bytes[at..].IndexOfAnyExcept((byte)0);
            if (zeros < 0) return null;
            // A header may start with zeros, but its position field at byte 16 is nonzero, which bounds how far back it
            // can start.
            at += Math.Max(0, zeros - 24) & ~7;
            if (!RecordHeader.TryRead(bytes[at..], segment.PositionOf(at), out var header)
                || header.Durable <= End)
            {
                continue;
            }

            var size = RecordHeader.SizeOf(header.PayloadLength);
            if (size <= bytes.Length - at && RecordHeader.IsIntact(bytes.Slice(at, size), out _)) return at;
        }

        return null;
    }

    private static DamagedException Damaged(Segment segment, long offset, string problem) =>
        new(segment.Path, offset, problem, LogAdvice.Repair);
}
