using System.Buffers;
using System.Runtime.InteropServices;
using System.Text.Unicode;

namespace ControlPlane.Agent.Logs;

/// <summary>A range of a log. It can contain chunks of both streams.</summary>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct LogRange(long Start, long End);

/// <summary>Where a <see cref="LineReader"/> continues, and where each stream's unfinished line is.</summary>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct LogPosition(long Offset, LogRange Stdout = default, LogRange Stderr = default);

/// <param name="Bytes">With the newline, if it has one. Valid until the next read.</param>
/// <param name="Time">That of its last chunk, or null if the log has no <see cref="ChunkIndex"/>.</param>
internal readonly record struct OutputLine(
    ReadOnlyMemory<byte> Bytes, LogRange Range, bool IsStderr, DateTimeOffset? Time)
{
    public bool HasNewline => Bytes.Span is [.., (byte)'\n'];
}

/// <summary>
/// Reads a log as whole lines, in the order in which they were completed. In the file, one stream's output can be in
/// the middle of the other's line. Not thread-safe.
/// </summary>
internal sealed class LineReader : IDisposable
{
    private const int InputSizeBytes = 64 * 1024;

    // The lines that are searched or sent at once. After a match, each of them is searched again.
    private const int BlockBytesMax = 8 * 1024;

    // Without this, the search in a silent stream would read the whole index.
    private const int ChunksSearchedMax = 4096;

    private readonly LogSource _source;
    private readonly int _lineBytesMax;
    private readonly byte[] _buffer = ArrayPool<byte>.Shared.Rent(InputSizeBytes);
    private readonly UnfinishedLine _stdout = new(isStderr: false);
    private readonly UnfinishedLine _stderr = new(isStderr: true);
    private ReadOnlyMemory<byte> _input;
    private LogChunk _chunk;
    private long _offset;

    // The end of a block that must be read line by line.
    private long _singleLinesEnd;
    private bool _isPastTimeline;

    /// <param name="lineBytesMax">A longer line is returned in parts, which lack a newline.</param>
    public LineReader(LogSource source, LogPosition position, int lineBytesMax)
    {
        _source = source;
        _lineBytesMax = lineBytesMax;
        _offset = position.Offset;
        Restore(_stdout, position.Stdout);
        Restore(_stderr, position.Stderr);
    }

    public LogPosition Position => new(_offset, _stdout.Range, _stderr.Range);

    /// <summary>Whether output of both streams has been read.</summary>
    public bool HasBothStreams => _stdout.IsUsed && _stderr.IsUsed;

    /// <summary>Returns the position at an offset, with up to <paramref name="bytesMax"/> of earlier lines.</summary>
    public static LogPosition PositionAt(LogSource source, long offset, int bytesMax) => new(offset,
        FindUnfinished(source, offset, isStderr: false, bytesMax),
        FindUnfinished(source, offset, isStderr: true, bytesMax));

    /// <returns>False at the current end of the log.</returns>
    public bool TryRead(out OutputLine line)
    {
        while (!_input.IsEmpty || TryFill())
        {
            if (_offset >= _chunk.End) _chunk = _source.ChunkAt(_offset);
            var bytes = _input.Span[..(int)Math.Min(_input.Length, _chunk.End - _offset)];
            var unfinished = _chunk.IsStderr ? _stderr : _stdout;
            var capacity = Math.Max(0, _lineBytesMax - unfinished.Length);
            var newline = bytes[..Math.Min(bytes.Length, capacity + 1)].IndexOf((byte)'\n');
            var count = newline >= 0 ? newline + 1 : Math.Min(bytes.Length, capacity);
            unfinished.Append(bytes[..count], _offset, _chunk.Time);
            _offset += count;
            _input = _input[count..];
            if (newline < 0 && count == bytes.Length) continue;
            line = unfinished.Remove();
            return true;
        }

        line = default;
        return false;
    }

    /// <summary>
    /// Skips buffered lines that do not match, a block at a time. Leaves to <see cref="TryRead"/> the blocks with a
    /// match, and the lines that are long or that the other stream interrupts.
    /// </summary>
    public void SkipLinesWithout(LogGrep grep)
    {
        while (_offset >= _singleLinesEnd && !_input.IsEmpty)
        {
            var run = _source.RunAt(_offset, _offset + Math.Min(_input.Length, BlockBytesMax));
            if ((run.IsStderr ? _stderr : _stdout).Length > 0) return;
            var length = _input.Span[..(int)(run.End - _offset)].LastIndexOf((byte)'\n') + 1;
            if (length == 0 || grep.IsIn(_input.Span[..length]))
            {
                _singleLinesEnd = _offset + length;
                return;
            }

            _offset += length;
            _input = _input[length..];
        }
    }

    /// <summary>
    /// Reads buffered lines of one indexed chunk, up to an offset. They are whole, valid UTF-8, and have no carriage
    /// return. Returns false if the next line needs <see cref="TryRead"/>.
    /// </summary>
    public bool TryReadBlock(long limit, out OutputLine block)
    {
        block = default;
        if (_input.IsEmpty || _offset < _singleLinesEnd) return false;
        if (_offset >= _chunk.End) _chunk = _source.ChunkAt(_offset);
        if (_chunk.Time is null || (_chunk.IsStderr ? _stderr : _stdout).Length > 0) return false;
        var lengthMax = Math.Clamp(Math.Min(_chunk.End, limit) - _offset, 0, Math.Min(_input.Length, BlockBytesMax));
        var bytes = _input[..(_input.Span[..(int)lengthMax].LastIndexOf((byte)'\n') + 1)];
        _singleLinesEnd = _offset + bytes.Length;
        if (bytes.IsEmpty || bytes.Span.Contains((byte)'\r') || !Utf8.IsValid(bytes.Span)) return false;
        block = new(bytes, new LogRange(_offset, _offset + bytes.Length), _chunk.IsStderr, _chunk.Time);
        _offset += bytes.Length;
        _input = _input[bytes.Length..];
        return true;
    }

    /// <summary>Returns the older of the unfinished lines. Returns false if there is none.</summary>
    public bool TryFlush(out OutputLine line)
    {
        var isStderrFirst = _stdout.Length == 0 || (_stderr.Length > 0 && _stderr.Range.End < _stdout.Range.End);
        line = (isStderrFirst ? _stderr : _stdout).Remove();
        return !line.Bytes.IsEmpty;
    }

    /// <summary>Returns the time of a line, or null if <see cref="LogTimeline"/> does not cover it yet.</summary>
    public DateTimeOffset? TimeOf(OutputLine line)
    {
        // A lookup past the timeline reads its file, so do that only once for each buffer.
        if (line.Time is not null || _isPastTimeline) return line.Time;
        var time = _source.TimeOf(line.Range.Start);
        _isPastTimeline = time is null;
        return time;
    }

    public void Dispose() => ArrayPool<byte>.Shared.Return(_buffer);

    private static LogRange FindUnfinished(LogSource source, long offset, bool isStderr, int bytesMax)
    {
        Span<byte> buffer = stackalloc byte[4096];
        var floor = source.Floor;
        var range = default(LogRange);
        var end = offset;
        for (var count = 0; count < ChunksSearchedMax && end > floor && bytesMax > 0; count++)
        {
            if (source.ChunkAt(end - 1) is not { Time: not null } chunk) break;
            var start = Math.Max(chunk.Start, floor);
            if (chunk.IsStderr == isStderr)
            {
                start = Math.Max(start, end - buffer.Length);
                var bytes = buffer[..source.Read(start, buffer[..(int)(end - start)])];
                var newline = bytes.LastIndexOf((byte)'\n');
                range = new(start + newline + 1, Math.Max(range.End, end));
                if (newline >= 0) break;
                bytesMax -= bytes.Length;
            }

            end = start;
        }

        return range;
    }

    private void Restore(UnfinishedLine line, LogRange range)
    {
        for (var offset = Math.Max(range.Start, _source.Floor); offset < range.End;)
        {
            var chunk = _source.ChunkAt(offset);
            var end = Math.Min(chunk.End, range.End);
            if (chunk.IsStderr == line.IsStderr)
            {
                var count = _source.Read(offset, _buffer.AsSpan(0, (int)Math.Min(end - offset, InputSizeBytes)));
                if (count == 0) return;
                line.Append(_buffer.AsSpan(0, count), offset, chunk.Time);
                end = offset + count;
            }

            offset = end;
        }
    }

    private bool TryFill()
    {
        while (true)
        {
            var count = _source.Read(_offset, _buffer);

            // Checked after the read, which may have returned the zeros of dropped output.
            if (_offset >= _source.Floor)
            {
                _input = _buffer.AsMemory(0, count);
                break;
            }

            _offset = LogReader.FirstLine(_source);
            _stdout.Remove();
            _stderr.Remove();
        }

        // The chunk that was the last one may have ended.
        _chunk = default;
        _isPastTimeline = false;
        return !_input.IsEmpty;
    }

    private sealed class UnfinishedLine(bool isStderr)
    {
        private readonly ArrayBufferWriter<byte> _bytes = new();
        private DateTimeOffset? _time;

        public bool IsStderr => isStderr;

        public bool IsUsed { get; private set; }

        public int Length => _bytes.WrittenCount;

        public LogRange Range { get; private set; }

        public void Append(ReadOnlySpan<byte> bytes, long offset, DateTimeOffset? time)
        {
            Range = new(Length == 0 ? offset : Range.Start, offset + bytes.Length);
            _bytes.Write(bytes);
            _time = time;
            IsUsed = true;
        }

        public OutputLine Remove()
        {
            var line = new OutputLine(_bytes.WrittenMemory, Range, isStderr, _time);
            _bytes.ResetWrittenCount();
            Range = default;
            return line;
        }
    }
}
