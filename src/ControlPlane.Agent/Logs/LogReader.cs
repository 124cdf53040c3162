using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text;

namespace ControlPlane.Agent.Logs;

/// <summary>Selects and formats part of a log. The members match the query parameters of <c>pods/log</c>.</summary>
/// <param name="TailLines">The maximum number of lines from the end, or null for all.</param>
/// <param name="Since">The earliest timestamp to include, or null for all.</param>
/// <param name="LimitBytes">The maximum response size, or null for no limit.</param>
/// <param name="Timestamps">Whether to prefix each line with its timestamp.</param>
internal sealed record LineSelection(
    long? TailLines = null, DateTimeOffset? Since = null, long? LimitBytes = null, bool Timestamps = false)
{
    public static readonly LineSelection Everything = new();
}

/// <summary>Reads the selected lines of a log, and optionally follows it as it grows.</summary>
internal static class LogReader
{
    private const int ChunkSizeBytes = 32 * 1024;

    // A server's flow control counts chunks, so this bounds its memory.
    private const int ChunkBytesMax = 2 * ChunkSizeBytes;

    // Bounds a request's memory. The other stream can interrupt a longer line.
    private const int LineBytesMax = 256 * 1024;

    /// <summary>Returns the offset after which the selected lines end.</summary>
    /// <param name="now">The timestamp for lines that are not indexed yet.</param>
    public static long Start(LogSource source, LineSelection query, DateTimeOffset now)
    {
        var start = FirstLine(source);
        if (query.Since is { } since) start = FirstAtOrAfter(source, start, since, now);
        if (query.TailLines is { } lines) start = Math.Max(start, Tail(source, start, lines));
        return start;
    }

    /// <summary>Streams the selected output. Each chunk is valid until the next is requested.</summary>
    /// <param name="hasEnded">
    /// Returns whether the log is complete. Called before each read, so that the final bytes are not missed.
    /// </param>
    /// <param name="waitForMore">
    /// Completes when more output may be available. If null, reading stops at the current end.
    /// </param>
    public static async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(
        LogSource source,
        LineSelection query,
        TimeProvider time,
        Func<bool> hasEnded,
        Func<CancellationToken, Task>? waitForMore,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var start = Start(source, query, time.GetUtcNow());
        var left = query.LimitBytes ?? long.MaxValue;
        using var lines = new LineReader(source, LineReader.PositionAt(source, start, LineBytesMax), LineBytesMax);
        var output = new Output(lines, query.Timestamps, time);
        while (left > 0)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var isLast = hasEnded() || waitForMore is null;
            output.Bytes.ResetWrittenCount();
            while (output.Bytes.WrittenCount < ChunkSizeBytes && lines.TryRead(out var line)) output.Write(line);
            var isAtEnd = output.Bytes.WrittenCount < ChunkSizeBytes;

            // A follower sees a prompt or a progress bar at once, unless the other stream could then split the line.
            while (isAtEnd && (isLast || !lines.HasBothStreams) && lines.TryFlush(out var rest))
            {
                if (rest.Range.End > start) output.Write(rest);
            }

            var chunk = output.Bytes.WrittenMemory[..(int)Math.Min(output.Bytes.WrittenCount, left)];
            left -= chunk.Length;
            for (var sent = 0; sent < chunk.Length; sent += ChunkBytesMax)
            {
                yield return chunk.Slice(sent, Math.Min(ChunkBytesMax, chunk.Length - sent));
            }

            if (isAtEnd && isLast) yield break;
            if (chunk.IsEmpty) await waitForMore!(cancellationToken);
        }
    }

    /// <summary>
    /// Returns the last non-blank lines, truncated and without other control characters, for use in a message.
    /// </summary>
    public static string LastLines(LogSource source)
    {
        // Enough for an exception of Node.js, whose message precedes ten frames and the version.
        const int CountMax = 15, LengthMax = 200;
        Span<byte> buffer = stackalloc byte[4096];
        var count = source.Read(Math.Max(source.Floor, source.Length - buffer.Length), buffer);
        var lines = Encoding.UTF8.GetString(buffer[..count]).Split('\n')
            .Select(line => string.Concat(line.Select(one => char.IsControl(one) ? ' ' : one)).TrimEnd())
            .Where(line => line.Length > 0).TakeLast(CountMax);
        return string.Join('\n', lines.Select(line => Excerpt.Of(line, LengthMax)));
    }

    /// <summary>Returns the offset of the first whole line. The floor is rarely at the start of one.</summary>
    public static long FirstLine(LogSource source) => source.Floor == 0 ? 0 : NextLine(source, source.Floor);

    private static long NextLine(LogSource source, long from)
    {
        Span<byte> buffer = stackalloc byte[4096];
        for (var offset = from; ;)
        {
            var count = source.Read(offset, buffer);
            if (count == 0) return offset;
            var newline = buffer[..count].IndexOf((byte)'\n');
            if (newline >= 0) return offset + newline + 1;
            offset += count;
        }
    }

    // Timestamps never decrease, so binary search for the first byte that is recent enough.
    private static long FirstAtOrAfter(LogSource source, long start, DateTimeOffset since, DateTimeOffset now)
    {
        var low = start;
        var high = source.Length;
        while (low < high)
        {
            var middle = low + ((high - low) / 2);
            if ((source.TimeOf(middle) ?? now) >= since) high = middle;
            else low = middle + 1;
        }

        // A line has the time of its last chunk. Without chunks it has that of its first byte, so skip a split one.
        if (low == start || low >= source.Length || source.ChunkAt(low).Time is not null) return low;
        Span<byte> before = stackalloc byte[1];
        return source.Read(low - 1, before) == 1 && before[0] == (byte)'\n' ? low : NextLine(source, low);
    }

    private static long Tail(LogSource source, long floor, long lines)
    {
        var end = source.Length;
        if (lines == 0) return end;
        var buffer = ArrayPool<byte>.Shared.Rent(ChunkSizeBytes);
        try
        {
            // The trailing newline does not start another line.
            long seen = 0;
            for (var upper = end; upper > floor;)
            {
                var lower = Math.Max(floor, upper - ChunkSizeBytes);
                var count = ReadFully(source, lower, buffer.AsSpan(0, (int)(upper - lower)));
                for (var i = count - 1; i >= 0; i--)
                {
                    if (buffer[i] != (byte)'\n' || lower + i == end - 1) continue;
                    if (++seen == lines) return lower + i + 1;
                }

                upper = lower;
            }

            return floor;
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    private static int ReadFully(LogSource source, long offset, Span<byte> buffer)
    {
        var total = 0;
        while (total < buffer.Length)
        {
            var count = source.Read(offset + total, buffer[total..]);
            if (count == 0) break;
            total += count;
        }

        return total;
    }

    private sealed class Output(LineReader lines, bool hasTimestamps, TimeProvider time)
    {
        // The stream of the line that is written only in part, or null.
        private bool? _isOpenInStderr;

        public ArrayBufferWriter<byte> Bytes { get; } = new(ChunkSizeBytes);

        public void Write(OutputLine line)
        {
            var isContinued = _isOpenInStderr == line.IsStderr;
            if (!isContinued && _isOpenInStderr is not null) Bytes.Write("\n"u8);
            if (!isContinued && hasTimestamps)
            {
                Encoding.ASCII.GetBytes(Timestamps.FormatNano(lines.TimeOf(line) ?? time.GetUtcNow()), Bytes);
                Bytes.Write(" "u8);
            }

            Bytes.Write(line.Bytes.Span);
            _isOpenInStderr = line.HasNewline ? null : line.IsStderr;
        }
    }
}
