using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>A volume's file, and a copy of it that has no name, so that no crash leaves it behind.</summary>
internal sealed class StagedFile : IDisposable
{
    private const int ChunkBytes = 64 << 10;

    public StagedFile(SafeFileHandle original, SafeFileHandle copy)
    {
        Original = original;
        Copy = copy;
    }

    /// <summary>Open for reading. It may have been deleted since.</summary>
    public SafeFileHandle Original { get; }

    public SafeFileHandle Copy { get; }

    /// <summary>Whether an update has changed a byte that the copy already had.</summary>
    public bool IsRewritten { get; private set; }

    /// <summary>Opens a directory's entry for reading, or returns null unless it is a regular file.</summary>
    public static SafeFileHandle? OpenRegular(int parent, string name)
    {
        var entry = FileSyscalls.OpenAt(parent, name, FileSyscalls.PathOnly | FileSyscalls.NoFollow);
        if (entry < 0) return null;
        using var owned = new SafeFileHandle(entry, ownsHandle: true);
        if (FileSyscalls.StatusOf(entry, "") is not { Type: FileStatus.RegularType, IsMountPoint: false }) return null;
        var file = FileSyscalls.Open($"/proc/self/fd/{entry}", Native.OpenReadOnly);
        return file >= 0 ? new SafeFileHandle(file, ownsHandle: true)
            : throw new IOException($"open {name}: {FileSyscalls.ErrorMessage(file)}");
    }

    /// <summary>Returns an entry with an empty copy, or null unless it is a regular file.</summary>
    /// <param name="staging">The directory whose file system stores the copy.</param>
    public static StagedFile? Open(int parent, string name, string staging)
    {
        if (OpenRegular(parent, name) is not { } original) return null;
        try
        {
            var path = Path.Combine(staging, $".staged-{Guid.NewGuid():n}");
            var copy = File.OpenHandle(path, FileMode.CreateNew, FileAccess.ReadWrite);
            File.Delete(path);
            return new(original, copy);
        }
        catch
        {
            original.Dispose();
            throw;
        }
    }

    /// <summary>Makes the copy equal to the original. It writes only what differs, and reads no common hole.</summary>
    /// <param name="mayContinue">Asked before each chunk. It may throw to cancel.</param>
    /// <returns>False if <paramref name="mayContinue"/> has ended it early.</returns>
    public bool TryUpdate(Func<bool> mayContinue, bool onlyAppends = false)
    {
        var earlierBytes = RandomAccess.GetLength(Copy);
        var sizeBytes = RandomAccess.GetLength(Original);
        RandomAccess.SetLength(Copy, sizeBytes);
        var wanted = new byte[ChunkBytes];
        var present = new byte[ChunkBytes];
        var offset = onlyAppends ? earlierBytes : 0;
        while (offset < sizeBytes && NextData(offset) is var (start, end) && start < sizeBytes)
        {
            for (offset = start; offset < Math.Min(end, sizeBytes); offset += ChunkBytes)
            {
                if (!mayContinue()) return false;
                var length = (int)Math.Min(ChunkBytes, sizeBytes - offset);
                var chunk = wanted.AsSpan(0, length);
                OpenFiles.ReadPadded(Original, chunk, offset);
                OpenFiles.ReadPadded(Copy, present.AsSpan(0, length), offset);
                var sameBytes = chunk.CommonPrefixLength(present.AsSpan(0, length));
                if (sameBytes == length) continue;
                IsRewritten |= offset + sameBytes < earlierBytes;
                RandomAccess.Write(Copy, chunk, offset);
            }
        }

        return true;
    }

    public void Dispose()
    {
        Original.Dispose();
        Copy.Dispose();
    }

    private (long Start, long End)? NextData(long offset)
    {
        var own = OpenFiles.NextData((int)Original.DangerousGetHandle(), offset);
        var copied = OpenFiles.NextData((int)Copy.DangerousGetHandle(), offset);
        return own is null || copied?.Start < own.Value.Start ? copied : own;
    }
}
