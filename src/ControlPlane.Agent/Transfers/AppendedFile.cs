using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>
/// A large file of which a pause has copied only the end. Its start was copied before the pause, so if that is still
/// the same afterward, the file was only appended to.
/// </summary>
/// <param name="original">Owned by this object.</param>
internal sealed class AppendedFile(string path, SafeFileHandle original, string copy, long startBytes) : IDisposable
{
    public string Path => path;

    /// <param name="onProgress">May throw to cancel.</param>
    public bool HasSameStart(Action onProgress)
    {
        using var staged = File.OpenHandle(copy);
        var wanted = new byte[1 << 16];
        var present = new byte[wanted.Length];
        for (var offset = 0L; offset < startBytes; offset += wanted.Length)
        {
            onProgress();
            var length = (int)Math.Min(wanted.Length, startBytes - offset);
            OpenFiles.ReadPadded(original, wanted.AsSpan(0, length), offset);
            OpenFiles.ReadPadded(staged, present.AsSpan(0, length), offset);
            if (!wanted.AsSpan(0, length).SequenceEqual(present.AsSpan(0, length))) return false;
        }

        return true;
    }

    public void Dispose() => original.Dispose();
}
