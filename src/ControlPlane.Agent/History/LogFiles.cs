using System.Buffers;
using System.Runtime.InteropServices;
using System.Text;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Logs;

namespace ControlPlane.Agent.History;

/// <summary>Handles the files that <see cref="FileLogSource"/> reads as one. Paths are absolute.</summary>
internal static class LogFiles
{
    // A log is opened by its .log file, so that one appears last and disappears first.
    private static readonly string[] Extensions = [".floor", ".idx", ".chunks", ".log"];

    public static long SizeOf(string stem) =>
        Extensions.Sum(extension => FileSyscalls.StatusOf(stem + extension)?.AllocatedBytes ?? 0);

    /// <summary>Creates hard links, which take no space and no time. Idempotent.</summary>
    public static void Link(string stem, string target)
    {
        foreach (var extension in Extensions)
        {
            var result = FileSyscalls.MakeHardLink(
                -1, FileSyscalls.NameOf(stem + extension), -1, FileSyscalls.NameOf(target + extension));
            if (result is 0 or -Native.ErrNoSuchFile or -FileSyscalls.ErrExists) continue;
            throw new IOException($"link {stem}{extension} to {target}: {FileSyscalls.ErrorMessage(result)}");
        }
    }

    public static void Delete(string stem)
    {
        foreach (var extension in Enumerable.Reverse(Extensions)) RecursiveDelete.Delete(stem + extension);
        RecursiveDelete.Delete(stem + LogRotator.AllowanceExtension);
    }

    /// <param name="lastAt">The time of the log's last line. Earlier times are raised, since readers bisect.</param>
    /// <returns>The new time of the last line.</returns>
    public static DateTimeOffset Append(
        string stem, IEnumerable<(DateTimeOffset Time, string Text)> lines, DateTimeOffset lastAt)
    {
        var length = new FileInfo(stem + ".log") is { Exists: true } file ? file.Length : 0;
        var records = new List<ChunkRecord>();
        var bytes = new ArrayBufferWriter<byte>();
        foreach (var (time, text) in lines)
        {
            if (time > lastAt) lastAt = time;
            records.Add(ChunkRecord.Of(lastAt, length + bytes.WrittenCount, isStderr: false));
            Encoding.UTF8.GetBytes(text.Replace('\n', ' '), bytes);
            bytes.Write("\n"u8);
        }

        File.AppendAllBytes(ChunkIndex.PathOf(stem), MemoryMarshal.AsBytes(CollectionsMarshal.AsSpan(records)));
        File.AppendAllBytes(stem + ".log", bytes.WrittenSpan);
        return lastAt;
    }
}
