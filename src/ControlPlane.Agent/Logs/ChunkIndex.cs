using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Logs;

/// <summary>A range of a log that was read from one of the container's streams at once.</summary>
/// <param name="End">Exclusive. <see cref="long.MaxValue"/> for the last chunk.</param>
/// <param name="Time">Null for output that the index does not cover, which counts as stdout.</param>
internal readonly record struct LogChunk(long Start, long End, bool IsStderr, DateTimeOffset? Time)
{
    public static readonly LogChunk Unindexed = new(0, long.MaxValue, false, null);
}

/// <summary>One entry of <see cref="ChunkIndex"/>. It starts with a <c>timespec</c>.</summary>
/// <param name="Offset">The chunk's first byte in the log. It ends where the next one starts.</param>
/// <param name="Stream">1 for stdout, 2 for stderr.</param>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct ChunkRecord(long Seconds, long Nanoseconds, long Offset, long Stream)
{
    /// <summary>Divides the size of a block, so that a full disk cannot tear a record.</summary>
    public const int SizeBytes = 32;

    public const int OffsetAt = 16, Stdout = 1, Stderr = 2;

    public DateTimeOffset Time =>
        DateTimeOffset.FromUnixTimeSeconds(Seconds).AddTicks(Nanoseconds / TimeSpan.NanosecondsPerTick);

    public static ChunkRecord Of(DateTimeOffset time, long offset, bool isStderr) => new(time.ToUnixTimeSeconds(),
        time.UtcTicks % TimeSpan.TicksPerSecond * TimeSpan.NanosecondsPerTick, offset, isStderr ? Stderr : Stdout);
}

/// <summary>
/// The file <c>&lt;attempt&gt;.chunks</c>, which has the time and the stream of each part of a log (ADR 146). A record
/// is written before its bytes, so look up only what you have already read. Not thread-safe.
/// </summary>
internal sealed class ChunkIndex(SafeFileHandle file) : IDisposable
{
    private const int WindowRecordsMax = 256;

    // The records around the last lookup.
    private ChunkRecord[] _window = [];
    private long _windowStart;

    private long Count => RandomAccess.GetLength(file) / ChunkRecord.SizeBytes;

    public static string PathOf(string stem) => stem + ".chunks";

    /// <returns>Null if the run has none, like those that an earlier release started.</returns>
    public static ChunkIndex? Open(string stem)
    {
        try
        {
            return !File.Exists(PathOf(stem)) ? null : new(File.OpenHandle(
                PathOf(stem), FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete));
        }
        catch (Exception deleted) when (deleted is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    /// <summary>Returns the chunk that contains an offset of the log.</summary>
    public LogChunk At(long offset)
    {
        var next = Seek(offset);
        var end = next < _window.Length ? _window[next].Offset : long.MaxValue;
        if (next == 0) return LogChunk.Unindexed with { End = end };
        var record = _window[next - 1];
        return new(record.Offset, end, record.Stream == ChunkRecord.Stderr, record.Time);
    }

    /// <inheritdoc cref="LogSource.RunAt"/>
    public (bool IsStderr, long End) RunAt(long offset, long limit)
    {
        var next = Seek(offset);
        var stream = next == 0 ? ChunkRecord.Stdout : _window[next - 1].Stream;
        while (next < _window.Length - 1 && _window[next].Stream == stream && _window[next].Offset < limit) next++;

        // After a power loss, records can be zeros.
        var end = next < _window.Length ? Math.Clamp(_window[next].Offset, offset, limit) : limit;
        return (stream == ChunkRecord.Stderr, end);
    }

    /// <summary>Returns the offset of the log from which on its records fit into a size.</summary>
    public long OffsetWithin(long sizeBytes) =>
        Count - (sizeBytes / ChunkRecord.SizeBytes) - 1 is > 0 and var first ? OffsetOf(first) : 0;

    /// <summary>Frees the disk space of the chunks that end at or before an offset. Their records read as 0.</summary>
    public void Drop(long offset) => _ = Native.Fallocate(file, Native.FallocatePunchHole | Native.FallocateKeepSize,
        0, (CountUpTo(offset) - 1) * ChunkRecord.SizeBytes);

    public void Dispose() => file.Dispose();

    /// <summary>Moves the window to an offset, and returns the index in it of the first later chunk.</summary>
    private int Seek(long offset)
    {
        // Most readers go forward, which needs no bisection.
        if (_window.Length == WindowRecordsMax && offset >= _window[^1].Offset)
        {
            Load(_windowStart + WindowRecordsMax - 1);
        }

        if (_window.Length == 0 || offset < _window[0].Offset || offset >= _window[^1].Offset)
        {
            Load(Math.Max(0, CountUpTo(offset) - (WindowRecordsMax / 2)));
        }

        var next = 0;
        for (var step = WindowRecordsMax; step > 0; step /= 2)
        {
            if (next + step <= _window.Length && _window[next + step - 1].Offset <= offset) next += step;
        }

        return next;
    }

    private void Load(long first)
    {
        _windowStart = first;
        Array.Resize(ref _window, (int)Math.Clamp(Count - first, 0, WindowRecordsMax));
        RandomAccess.Read(file, MemoryMarshal.AsBytes(_window.AsSpan()), first * ChunkRecord.SizeBytes);
    }

    /// <summary>Returns the number of chunks that start at or before an offset.</summary>
    private long CountUpTo(long offset)
    {
        var low = 0L;
        var high = Count;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (OffsetOf(middle) > offset) high = middle;
            else low = middle + 1;
        }

        return low;
    }

    private long OffsetOf(long index)
    {
        Span<long> offset = [0];
        RandomAccess.Read(file, MemoryMarshal.AsBytes(offset), (index * ChunkRecord.SizeBytes) + ChunkRecord.OffsetAt);
        return offset[0];
    }
}
