using System.Collections;
using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Logs;

/// <summary>
/// The sparse file <c>&lt;attempt&gt;.stderr</c>, whose bit N is set if byte N of the log came from stderr. Only the
/// runs of containerd have one (ADR 146).
/// </summary>
internal sealed class StderrMap(SafeFileHandle file) : IDisposable
{
    public static void Create(string stem) => File.AppendAllBytes(stem + ".stderr", []);

    public static StderrMap? Open(string stem) => !File.Exists(stem + ".stderr") ? null : new(
        File.OpenHandle(stem + ".stderr", FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete));

    /// <summary>Returns the bits for <paramref name="count"/> bytes of the log.</summary>
    public BitArray Read(long offset, int count) => new BitArray(Load(offset, count)).RightShift((int)(offset % 8));

    /// <summary>Marks ascending ranges, which are relative to <paramref name="offset"/>. Idempotent.</summary>
    public void Mark(long offset, List<Range> ranges)
    {
        if (ranges.Count == 0) return;
        var bytes = Load(offset, ranges[^1].End.Value);
        var shift = (int)(offset % 8);
        foreach (var range in ranges)
        {
            for (var bit = shift + range.Start.Value; bit < shift + range.End.Value; bit++)
            {
                bytes[bit / 8] |= (byte)(1 << (bit % 8));
            }
        }

        RandomAccess.Write(file, bytes, offset / 8);
    }

    /// <summary>Frees the disk space of the bits before an offset of the log.</summary>
    public void Drop(long offset) =>
        _ = Native.Fallocate(file, Native.FallocatePunchHole | Native.FallocateKeepSize, 0, offset / 8);

    public void Dispose() => file.Dispose();

    private byte[] Load(long offset, int count)
    {
        var bytes = new byte[((offset % 8) + count + 7) / 8];
        RandomAccess.Read(file, bytes, offset / 8);
        return bytes;
    }
}
