using System.Buffers;
using System.Globalization;
using System.IO.Compression;
using System.Runtime.InteropServices;
using System.Text;
using ControlPlane.Api.Documents;
using ControlPlane.Platform;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Logs;

/// <summary>
/// Copies one run's log to a file in the CRI format, and rotates it like the kubelet. A copy that a crash interrupts is
/// repeated at the same position, so a shipper sees no line twice. Not thread-safe.
/// </summary>
/// <param name="cursorPath">Has the offsets reached in the source and in the file, eight bytes each.</param>
internal sealed class CriLogWriter(string path, string cursorPath, TimeProvider time, long fileBytesMax = 10 << 20)
{
    // As in containerd and the kubelet.
    private const int LineBytesMax = 16 * 1024, FileCountMax = 5;

    private const int BatchBytes = 4 * LineBytesMax;

    // Per call, so that one container cannot delay the others.
    private const int BatchCountMax = 64;

    // The length of the source when it last had nothing to copy.
    private long _idleLength = -1;

    /// <param name="hasEnded">Whether the source is complete, so that an unterminated line is its last.</param>
    /// <returns>False if more can be copied.</returns>
    public bool Copy(LogSource source, bool hasEnded)
    {
        var length = source.Length;
        if (length == _idleLength && !hasEnded) return true;
        using var cursor = Open(cursorPath);
        Span<long> saved = [0, 0];
        RandomAccess.Read(cursor, MemoryMarshal.AsBytes(saved), 0);
        var input = new byte[Math.Clamp(length - saved[0], 0, BatchBytes)];
        var output = new ArrayBufferWriter<byte>();
        for (var batch = 0; batch < BatchCountMax; batch++)
        {
            if (saved[1] >= fileBytesMax && File.Exists(path) && !TryRotate()) return false;
            using var file = Open(path);
            if (RandomAccess.GetLength(file) is var fileLength && fileLength < saved[1])
            {
                saved[1] = fileLength;
                RandomAccess.Write(cursor, MemoryMarshal.AsBytes(saved), 0);
            }

            var bytes = input.AsSpan(0, source.Read(saved[0], input));

            // Checked after the read, which may have returned the zeros of dropped output.
            if (saved[0] < source.Floor)
            {
                saved[0] = LogReader.Start(source, LineSelection.Everything, time.GetUtcNow());
                continue;
            }

            output.ResetWrittenCount();
            var count = Format(source, saved[0], bytes, hasEnded && saved[0] + bytes.Length >= length, output);
            if (count == 0)
            {
                _idleLength = length;
                return true;
            }

            RandomAccess.Write(file, output.WrittenSpan, saved[1]);
            saved[0] += count;
            saved[1] += output.WrittenCount;
            RandomAccess.Write(cursor, MemoryMarshal.AsBytes(saved), 0);
        }

        return false;
    }

    private static SafeFileHandle Open(string file) =>
        File.OpenHandle(file, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);

    /// <returns>The number of bytes consumed.</returns>
    private int Format(
        LogSource source, long offset, ReadOnlySpan<byte> bytes, bool isLast, ArrayBufferWriter<byte> output)
    {
        var done = 0;
        var isIndexed = true;
        DateTimeOffset? stampedAt = null;
        var stamp = Array.Empty<byte>();
        var isStderr = source.Stderr?.Read(offset, bytes.Length);
        while (done < bytes.Length)
        {
            var rest = bytes[done..];
            var end = rest[..Math.Min(rest.Length, LineBytesMax + 1)].IndexOf((byte)'\n');
            var isPartial = end < 0 && rest.Length > LineBytesMax;
            if (end < 0 && !isPartial && !isLast) break;

            // A lookup past the index reads its file, so do that only once.
            var writtenAt = isIndexed ? source.TimeOf(offset + done) : null;
            isIndexed = writtenAt is not null;
            if (stamp.Length == 0 || writtenAt != stampedAt)
            {
                stampedAt = writtenAt;
                stamp = Encoding.ASCII.GetBytes(Timestamps.FormatNano(writtenAt ?? time.GetUtcNow()));
            }

            var text = rest[..(end >= 0 ? end : Math.Min(rest.Length, LineBytesMax))];
            output.Write(stamp);
            output.Write(isStderr?[done] == true ? " stderr"u8 : " stdout"u8);
            output.Write(isPartial ? " P "u8 : " F "u8);
            output.Write(end > 0 && text[^1] == '\r' ? text[..^1] : text);
            output.Write("\n"u8);
            done += text.Length + (end >= 0 ? 1 : 0);
        }

        return done;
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
}
