using System.Buffers;
using System.Globalization;
using System.IO.Compression;
using System.IO.Hashing;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Logs;

/// <summary>
/// Copies one run's log to a file in the CRI format, and rotates it like the kubelet. A copy that a crash interrupts is
/// repeated at the same position, so a shipper sees no line twice. Not thread-safe.
/// </summary>
/// <param name="cursorPath">The file that stores how far the copy is.</param>
internal sealed class CriLogWriter(string path, string cursorPath, TimeProvider time, long fileBytesMax = 10 << 20)
{
    // As in containerd and the kubelet.
    private const int LineBytesMax = 16 * 1024, FileCountMax = 5;

    private const int BatchBytes = 4 * LineBytesMax;

    // Per call, so that one container cannot delay the others.
    private const int BatchCountMax = 64;

    // The length of the source when it last had nothing to copy.
    private long _idleLength = -1;

    // LogTimeline gives all containers the same milliseconds, and Vector identifies a file by its first line.
    private readonly long _timelineShiftTicks =
        XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(path)) % TimeSpan.TicksPerMillisecond;

    /// <param name="hasEnded">Whether the source is complete, so that an unterminated line is its last.</param>
    /// <returns>False if more can be copied.</returns>
    public bool Copy(LogSource source, bool hasEnded)
    {
        var length = source.Length;
        if (length == _idleLength && !hasEnded) return true;
        using var cursorFile = Open(cursorPath);
        var cursor = Cursor.Load(cursorFile);
        using var lines = new LineReader(source, cursor.Position, LineBytesMax);
        var output = new ArrayBufferWriter<byte>();
        for (var batch = 0; batch < BatchCountMax; batch++)
        {
            if (IsRotationDue(cursor) && File.Exists(path) && !TryRotate()) return false;
            using var file = Open(path);
            if (RandomAccess.GetLength(file) is var fileLength && fileLength < cursor.FileOffset)
            {
                cursor.FileOffset = fileLength;
                cursor.Save(cursorFile);
            }

            var start = cursor.FileOffset;
            output.ResetWrittenCount();
            var isAtEnd = FormatBatch(lines, hasEnded, ref cursor, output);
            RandomAccess.Write(file, output.WrittenSpan, start);
            cursor.Position = lines.Position;
            cursor.Save(cursorFile);
            if (!isAtEnd) continue;
            _idleLength = length;
            return true;
        }

        return false;
    }

    private static SafeFileHandle Open(string file) =>
        File.OpenHandle(file, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);

    // Shippers join the parts of a line only within a file. An endless line must not fill the disk.
    private bool IsRotationDue(in Cursor cursor) =>
        cursor.FileOffset >= fileBytesMax + (cursor.IsInLine ? Math.Max(fileBytesMax, 1 << 20) : 0);

    /// <returns>Whether the source has no further line.</returns>
    private bool FormatBatch(LineReader lines, bool hasEnded, ref Cursor cursor, ArrayBufferWriter<byte> output)
    {
        while (output.WrittenCount < BatchBytes && !IsRotationDue(cursor))
        {
            var isRead = lines.TryRead(out var line);
            if (!isRead && !(hasEnded && lines.TryFlush(out line))) return true;

            // Loki discards a record that repeats the time and the text of the previous one.
            var writtenAt = line.Time ?? (lines.TimeOf(line) ?? time.GetUtcNow()).AddTicks(_timelineShiftTicks);
            cursor.LastTicks = Math.Max(cursor.LastTicks + 1, writtenAt.UtcTicks);
            var isPartial = isRead && !line.HasNewline;
            if (line.IsStderr) cursor.IsInStderrLine = isPartial;
            else cursor.IsInStdoutLine = isPartial;

            var text = line.HasNewline ? line.Bytes.Span[..^1] : line.Bytes.Span;
            var before = output.WrittenCount;
            Encoding.ASCII.GetBytes(Timestamps.FormatNano(new DateTimeOffset(cursor.LastTicks, TimeSpan.Zero)), output);
            output.Write(line.IsStderr ? " stderr"u8 : " stdout"u8);
            output.Write(isPartial ? " P "u8 : " F "u8);
            output.Write(line.HasNewline && text is [.., (byte)'\r'] ? text[..^1] : text);
            output.Write("\n"u8);
            cursor.FileOffset += output.WrittenCount - before;
        }

        return false;
    }

    /// <returns>False if the file was already rotated in this second.</returns>
    private bool TryRotate()
    {
        var target = string.Create(CultureInfo.InvariantCulture, $"{path}.{time.GetUtcNow():yyyyMMdd-HHmmss}");
        if (File.Exists(target)) return false;
        var temporary = path + ".tmp";
        File.Delete(temporary);
        var rotated = Directory.GetFiles(Path.GetDirectoryName(path)!, Path.GetFileName(path) + ".?*")
            .Where(file => file != path).OrderDescending(StringComparer.Ordinal).ToList();
        foreach (var excess in rotated.Skip(FileCountMax - 2)) File.Delete(excess);

        // The newest rotated file stays plain, because a shipper may still be reading it.
        foreach (var plain in rotated.Take(FileCountMax - 2).Where(file => Path.GetExtension(file) != ".gz"))
        {
            using (var from = File.OpenRead(plain))
            using (var to = new GZipStream(File.Create(temporary), CompressionLevel.Fastest))
            {
                from.CopyTo(to);
            }

            AtomicFile.Publish(temporary, plain + ".gz", Durability.ProcessCrash);
            File.Delete(plain);
        }

        AtomicFile.Publish(path, target, Durability.ProcessCrash);
        return true;
    }

    /// <summary>The content of the cursor file. Earlier releases read and write only the first two fields.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Cursor
    {
        public long SourceOffset;
        public long FileOffset;
        public LogPosition Position;

        /// <summary>The time of the last record.</summary>
        public long LastTicks;

        /// <summary>Whether the stream's last record has the tag P.</summary>
        public bool IsInStdoutLine, IsInStderrLine;

        public readonly bool IsInLine => IsInStdoutLine || IsInStderrLine;

        public static Cursor Load(SafeFileHandle file)
        {
            var cursor = default(Cursor);
            RandomAccess.Read(file, MemoryMarshal.AsBytes(new Span<Cursor>(ref cursor)), 0);
            if (cursor.Position.Offset != cursor.SourceOffset) cursor.Position = new(cursor.SourceOffset);
            return cursor;
        }

        public readonly void Save(SafeFileHandle file)
        {
            var saved = this with { SourceOffset = Position.Offset };
            RandomAccess.Write(file, MemoryMarshal.AsBytes(new Span<Cursor>(ref saved)), 0);
        }
    }
}
