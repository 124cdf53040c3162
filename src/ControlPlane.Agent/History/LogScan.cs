using System.Text;
using ControlPlane.Agent.Logs;

namespace ControlPlane.Agent.History;

/// <summary>
/// Reads the lines of one log that a query selects, in the query's order. A null among them marks progress without a
/// match, at which the caller can pause or stop.
/// </summary>
/// <param name="source">Null if the log has no files.</param>
/// <param name="now">The time of lines that are not indexed yet.</param>
internal sealed class LogScan(StoredLog log, LogSource? source, HistoryQuery query, DateTimeOffset now)
{
    // A longer line is returned in parts.
    private const int LineBytesMax = 256 << 10;

    private const int ProgressBytes = 64 << 10;

    // Backward, a window is read at a time. It grows while its matches fit into the buffer.
    private const int WindowBytesMin = 32 << 10, WindowBytesMax = 4 << 20;
    private const int BufferBytesMax = 512 << 10, LineOverheadBytes = 128;

    private readonly LogGrep? _grep = query.Grep is null ? null : new(query.Grep);

    public IEnumerable<HistoryLine?> Read()
    {
        var isForward = query.Tail is null;
        if ((isForward ? Gap() : Exit()) is { } first) yield return first;
        if (source is not null)
        {
            // The length is fixed here, or a container that writes faster than this reads would never let it finish.
            var end = query.Until is null ? source.Length : OffsetOf(source, query.Until);
            var start = OffsetOf(source, query.Since);
            var lines = isForward ? Forward(source, start, end) : Backward(source, start, end);
            foreach (var line in lines) yield return line;
        }

        if ((isForward ? Exit() : Gap()) is { } last) yield return last;
    }

    private static LogPosition PositionAt(LogSource source, long offset)
    {
        if (source.ChunkAt(offset).Time is not null) return LineReader.PositionAt(source, offset, LineBytesMax);

        // Without an index there is one stream, whose unfinished line follows the last newline.
        var start = Math.Min(offset, Math.Max(source.Floor, offset - LineBytesMax));
        var before = new byte[offset - start];
        var newline = before.AsSpan(0, source.Read(start, before)).LastIndexOf((byte)'\n');
        return new(offset, new LogRange(start + newline + 1, offset));
    }

    private long OffsetOf(LogSource file, DateTimeOffset? time) =>
        LogReader.Start(file, new LineSelection(Since: time), log.To ?? now);

    // Returns the lines that end after start, and at or before end.
    private IEnumerable<HistoryLine?> Forward(LogSource file, long start, long end)
    {
        if (start >= end) yield break;
        using var lines = new LineReader(file, PositionAt(file, start), LineBytesMax);
        var reported = start;
        var sendsBlocks = query is { AllowsBlocks: true, Grep: null, Tail: null };
        while (true)
        {
            while (sendsBlocks && lines.TryReadBlock(end, out var block)) yield return BlockOf(block);
            if (_grep is not null) lines.SkipLinesWithout(_grep);
            if (!lines.TryRead(out var line)) break;
            var offset = lines.Position.Offset;
            if (offset > end) yield break;
            var match = offset > start ? Match(lines, line, offset) : null;
            if (match is null && offset - reported < ProgressBytes) continue;
            reported = offset;
            yield return match;
        }

        // An unfinished line is complete only when its container has exited.
        if (log.To is null || log.Pod is null || end < file.Length) yield break;

        // The other stream may have gone on, and times must not decrease.
        var lastAt = file.ChunkAt(end - 1).Time;
        while (lines.TryFlush(out var rest)) yield return Match(lines, rest with { Time = lastAt ?? rest.Time }, ++end);
    }

    private IEnumerable<HistoryLine?> Backward(LogSource file, long start, long end)
    {
        var windowBytes = WindowBytesMin;
        var returnedFrom = long.MaxValue;
        while (end > Math.Max(start, file.Floor))
        {
            var windowStart = Math.Max(start, end - windowBytes);
            var window = Forward(file, windowStart, end);
            end = windowStart;
            windowBytes = Math.Min(windowBytes * 2, WindowBytesMax);
            var newest = new Queue<HistoryLine>();
            var bufferedBytes = 0;
            foreach (var line in window)
            {
                yield return null;
                if (line is null || line.Offset >= returnedFrom) continue;
                newest.Enqueue(line);
                bufferedBytes += line.Text.Length + LineOverheadBytes;
                while (bufferedBytes > BufferBytesMax && newest.Count > 1)
                {
                    var deferred = newest.Dequeue();
                    bufferedBytes -= deferred.Text.Length + LineOverheadBytes;
                    end = Math.Min(deferred.Offset, file.Length);
                    windowBytes = WindowBytesMin;
                }
            }

            if (newest.TryPeek(out var oldest)) returnedFrom = oldest.Offset;
            foreach (var line in newest.Reverse()) yield return line;
        }
    }

    private HistoryLine? Match(LineReader lines, OutputLine line, long offset)
    {
        var bytes = line.Bytes.Span.TrimEnd("\r\n"u8);
        if (_grep?.IsIn(bytes) == false) return null;
        var time = lines.TimeOf(line) ?? log.To ?? now;
        return query.Covers(time) ? NewLine(time, HistoryKind.Output, Encoding.UTF8.GetString(bytes), offset) : null;
    }

    private HistoryLine? BlockOf(OutputLine block)
    {
        if (block.Time is not { } time || !query.Covers(time)) return null;
        var text = Encoding.UTF8.GetString(block.Bytes.Span).Replace('\n', '\r');
        return NewLine(time, HistoryKind.Output, text, block.Range.Start) with { IsBlock = true };
    }

    private HistoryLine? Exit() => log is { Exit: { } text, To: { } time } && query.Covers(time) && query.Matches(text)
        ? NewLine(time, HistoryKind.Event, text, long.MaxValue) : null;

    private HistoryLine? Gap()
    {
        if (log is { IsTombstone: true, To: { } deletedTo } && !(deletedTo < query.Since))
        {
            return NewLine(deletedTo, HistoryKind.Gap, "the node deleted old logs to free space", 0);
        }

        if (source is not { Floor: > 0 } || source.TimeOf(source.Floor) is not { } keptFrom) return null;
        return keptFrom < query.Since ? null
            : NewLine(keptFrom, HistoryKind.Gap, "the container's log exceeded its size limit", 0);
    }

    private HistoryLine NewLine(DateTimeOffset time, HistoryKind kind, string text, long offset) =>
        new(time, kind, text)
        {
            Source = log.Source,
            Pod = log.Pod,
            Container = log.Container,
            Log = log.Id,
            Offset = offset,
        };
}
