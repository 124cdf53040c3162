using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Linux;

/// <summary>Reads what an archive needs from a descriptor. Strings are Latin-1, one character per byte.</summary>
internal static partial class OpenFiles
{
    // F_OFD_SETLK, F_RDLCK and F_UNLCK.
    private const int GetOpenFileLock = 36, SetOpenFileLock = 37;
    private const short ReadLock = 0, NoLock = 2;

    /// <param name="link">Opened with <c>O_PATH | O_NOFOLLOW</c>.</param>
    public static string TargetOf(int link)
    {
        var target = new byte[4096];
        var length = (int)ReadLink(link, [0], target, target.Length);
        return length >= 0 ? Encoding.Latin1.GetString(target, 0, length) : throw Failure("read a symlink");
    }

    /// <param name="buffer">Scratch space of at least 64 KiB, the kernel's limit on a value and on the list.</param>
    public static IEnumerable<KeyValuePair<string, byte[]>> AttributesOf(int file, byte[] buffer)
    {
        var names = Encoding.Latin1.GetString(buffer, 0, (int)Math.Max(0, ListAttributes(file, buffer, buffer.Length)));
        foreach (var name in names.Split('\0', StringSplitOptions.RemoveEmptyEntries))
        {
            var length = (int)GetAttribute(file, Encoding.Latin1.GetBytes($"{name}\0"), buffer, buffer.Length);
            if (length >= 0) yield return new(name, buffer[..length]);
        }
    }

    /// <summary>Returns the first range at or after an offset that is not a hole, or null.</summary>
    public static (long Start, long End)? NextData(int file, long offset)
    {
        const int seekData = 3, seekHole = 4, errPastEnd = 6;
        if (Seek(file, offset, seekData) is >= 0 and var start && Seek(file, start, seekHole) is >= 0 and var end)
        {
            return (start, end);
        }

        return Marshal.GetLastPInvokeError() == errPastEnd ? null : throw Failure("find a file's holes");
    }

    /// <summary>
    /// Writes a file's dirty pages to the disk. That write-protects them in every mapping, so the next write through
    /// <c>mmap</c> faults, and sets the file's times.
    /// </summary>
    public static void WriteBack(SafeHandle file)
    {
        const uint waitWriteAndWait = 7;
        if (SyncFileRange(file, 0, 0, waitWriteAndWait) != 0) throw Failure("write back a file");
    }

    /// <summary>Fills a buffer from an offset, with zeros past the end of the file.</summary>
    public static void ReadPadded(SafeFileHandle file, Span<byte> buffer, long offset)
    {
        var filled = 0;
        while (filled < buffer.Length)
        {
            var count = RandomAccess.Read(file, buffer[filled..], offset + filled);
            if (count == 0) break;
            filled += count;
        }

        buffer[filled..].Clear();
    }

    /// <summary>
    /// Takes a read lock on a range of bytes without waiting. It conflicts with the POSIX write locks of all processes,
    /// and lasts until <see cref="Unlock"/>, or until this descriptor is closed.
    /// </summary>
    public static bool TryLockShared(SafeHandle file, long offset, long length)
    {
        var range = new LockedRange { Type = ReadLock, Start = offset, Length = length };
        return SetLock(file, SetOpenFileLock, ref range) == 0;
    }

    /// <summary>Returns whether a process has a write lock on a range of bytes. Takes no lock itself.</summary>
    public static bool IsWriteLocked(SafeHandle file, long offset, long length)
    {
        var range = new LockedRange { Type = ReadLock, Start = offset, Length = length };
        return SetLock(file, GetOpenFileLock, ref range) != 0 || range.Type != NoLock;
    }

    /// <summary>Releases all locks of <see cref="TryLockShared"/>.</summary>
    public static void Unlock(SafeHandle file)
    {
        var all = new LockedRange { Type = NoLock };
        if (SetLock(file, SetOpenFileLock, ref all) != 0) throw Failure("unlock a file");
    }

    private static IOException Failure(string what) => new($"{what}: {Marshal.GetLastPInvokeErrorMessage()}");

    [LibraryImport("libc", EntryPoint = "readlinkat", SetLastError = true)]
    private static partial nint ReadLink(int directory, byte[] name, [Out] byte[] target, nint size);

    [LibraryImport("libc", EntryPoint = "flistxattr")]
    private static partial nint ListAttributes(int file, [Out] byte[] names, nint size);

    [LibraryImport("libc", EntryPoint = "fgetxattr")]
    private static partial nint GetAttribute(int file, byte[] name, [Out] byte[] value, nint size);

    [LibraryImport("libc", EntryPoint = "lseek", SetLastError = true)]
    private static partial long Seek(int file, long offset, int origin);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int SetLock(SafeHandle file, int command, ref LockedRange range);

    [LibraryImport("libc", EntryPoint = "sync_file_range", SetLastError = true)]
    private static partial int SyncFileRange(SafeHandle file, long offset, long length, uint flags);

    // struct flock.
    [StructLayout(LayoutKind.Sequential)]
    private struct LockedRange
    {
        public short Type;
        public short Whence;
        public long Start;
        public long Length;
        public int ProcessId;
    }
}
