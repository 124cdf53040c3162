using System.Buffers;
using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Logs;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Runtimes.Cri;

/// <summary>
/// Converts containerd's CRI-format log into the agent's plain log format.
/// <code>
/// &lt;attempt&gt;.cri      lines of "time stream F message"; P instead of F marks a partial line
/// &lt;attempt&gt;.copied   the bytes read from .cri and written to .log so far, eight bytes each
/// </code>
/// A copy interrupted by a crash is repeated at the same offset, so no line is duplicated.
/// </summary>
internal static class CriLog
{
    // containerd splits lines at 16 KiB.
    private const int PartSizeBytes = 1 << 20;

    public static string PathOf(string stem) => stem + ".cri";

    /// <summary>Copies all complete lines and frees their disk space in the source file.</summary>
    public static void Copy(string stem)
    {
        if (!File.Exists(PathOf(stem))) return;
        using var source = Open(PathOf(stem));
        using var log = Open(stem + ".log");
        using var progress = Open(stem + ".copied");
        Span<long> done = [0, 0];
        RandomAccess.Read(progress, MemoryMarshal.AsBytes(done), 0);
        for (var end = RandomAccess.GetLength(source); done[0] < end;)
        {
            var part = new byte[Math.Min(PartSizeBytes, end - done[0])];
            var lines = part.AsSpan(0, RandomAccess.Read(source, part, done[0]));
            if (lines.Length < PartSizeBytes || lines.Contains((byte)'\n'))
            {
                lines = lines[..(lines.LastIndexOf((byte)'\n') + 1)];
            }

            if (lines.IsEmpty) return;
            List<Range> errors = [];
            var text = ExtractMessages(lines, errors);
            using (var stderr = StderrMap.Open(stem)) stderr?.Mark(done[1], errors);
            RandomAccess.Write(log, text, done[1]);
            done[0] += lines.Length;
            done[1] += text.Length;
            RandomAccess.Write(progress, MemoryMarshal.AsBytes(done), 0);
            _ = Native.Fallocate(source, Native.FallocatePunchHole | Native.FallocateKeepSize, 0, done[0]);
        }
    }

    /// <param name="errors">Receives the parts of the result that came from stderr.</param>
    private static ReadOnlySpan<byte> ExtractMessages(ReadOnlySpan<byte> lines, List<Range> errors)
    {
        var text = new ArrayBufferWriter<byte>(lines.Length);
        foreach (var range in lines.Split((byte)'\n'))
        {
            var line = lines[range];
            line = line[(line.IndexOf((byte)' ') + 1)..];
            var isStderr = line.StartsWith("stderr "u8);
            var start = text.WrittenCount;
            line = line[(line.IndexOf((byte)' ') + 1)..];
            text.Write(line[(line.IndexOf((byte)' ') + 1)..]);
            if (line is [(byte)'F', ..]) text.Write("\n"u8);
            if (isStderr) errors.Add(start..text.WrittenCount);
        }

        return text.WrittenSpan;
    }

    private static SafeFileHandle Open(string path) =>
        File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
}
