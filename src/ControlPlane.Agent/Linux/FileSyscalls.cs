using System.Runtime.InteropServices;
using System.Text;

namespace ControlPlane.Agent.Linux;

/// <summary>
/// File system calls relative to a directory descriptor. Names are Latin-1, one character per byte, so that any name
/// the kernel allows is preserved exactly.
/// </summary>
internal static unsafe partial class FileSyscalls
{
    public const int PathOnly = 0x200000;
    public const int NonBlocking = 0x800;
    public const int Create = 0x40;
    public const int Exclusive = 0x80;

    public const int ErrInterrupted = 4;
    public const int ErrWouldBlock = 11;
    public const int ErrExists = 17;
    public const int ErrIsDirectory = 21;
    public const int ErrTextBusy = 26;
    public const int ErrNoSpace = 28;
    public const int ErrNotSupported = 95;

    public const int CharacterDevice = 0x2000;
    public const int BlockDevice = 0x6000;
    public const int NamedPipe = 0x1000;

    private const int AtNoFollow = 0x100;
    private const int AtRemoveDirectory = 0x200;

    // The same number on every architecture since Linux 5.6.
    private const long SyscallOpenAt2 = 437;

    /// <summary>The flag <c>O_DIRECTORY</c>.</summary>
    public static int DirectoryOnly => Native.IsArm64 ? 0x4000 : 0x10000;

    /// <summary>
    /// The flag <c>O_NOFOLLOW</c>. Using the other architecture's value would silently follow symlinks.
    /// </summary>
    public static int NoFollow => Native.IsArm64 ? 0x8000 : 0x20000;

    /// <summary>
    /// Opens a path with <c>RESOLVE_IN_ROOT</c>: symlinks, including absolute ones, cannot escape the directory.
    /// </summary>
    /// <returns>A descriptor, or a negative errno.</returns>
    public static int OpenInRoot(int directory, string path, int flags)
    {
        const ulong resolveNoMagicLinks = 2, resolveInRoot = 0x10;
        var how = stackalloc ulong[3];
        how[0] = (ulong)(flags | Native.OpenCloseOnExec);
        how[1] = 0;
        how[2] = resolveInRoot | resolveNoMagicLinks;
        fixed (byte* name = Name(path.Length == 0 ? "." : path))
        {
            return Result((int)Syscall(SyscallOpenAt2, directory, name, how, 24));
        }
    }

    /// <summary>Opens a host path.</summary>
    /// <returns>A descriptor, or a negative errno.</returns>
    public static int Open(string path, int flags, int mode = 0) =>
        Result(OpenPath(path, flags | Native.OpenCloseOnExec, mode));

    /// <summary>Returns the owner, group and mode of an open file, or null if <c>statx</c> fails.</summary>
    public static (long User, long Group, int Mode)? OwnerOf(int descriptor)
    {
        // struct statx has the same layout on every architecture.
        const int emptyPath = 0x1000, modeUserAndGroup = 0x1a, sizeBytes = 256;
        var status = stackalloc byte[sizeBytes];
        if (Statx(descriptor, [0], emptyPath, modeUserAndGroup, status) != 0) return null;
        return (*(uint*)(status + 20), *(uint*)(status + 24), *(ushort*)(status + 28));
    }

    /// <summary>
    /// Returns the status of a directory entry without following symlinks, or null if it does not exist.
    /// </summary>
    /// <param name="name">Empty for the descriptor itself.</param>
    public static FileStatus? StatusOf(int directory, string name) => StatusOf(directory, name, out _);

    /// <summary>Also returns the ctime.</summary>
    public static FileStatus? StatusOf(int directory, string name, out DateTimeOffset changedAt)
    {
        changedAt = default;
        const int basicFields = 0x7ff, emptyPath = 0x1000, sizeBytes = 256, blockBytes = 512, mountRoot = 0x2000;
        const int birthTime = 0x800;
        var status = stackalloc byte[sizeBytes];
        if (Statx(directory, Name(name), AtNoFollow | emptyPath, basicFields | birthTime, status) != 0) return null;
        const long secondsMax = 1L << 37;
        changedAt = DateTimeOffset.FromUnixTimeSeconds(Math.Clamp(*(long*)(status + 96), 0, secondsMax))
            .AddTicks(*(int*)(status + 104) / TimeSpan.NanosecondsPerTick);
        return new(*(ushort*)(status + 28) & 0xf000, *(long*)(status + 48) * blockBytes, *(uint*)(status + 16),
            (*(long*)(status + 8) & mountRoot) != 0)
        {
            Inode = *(long*)(status + 32),
            Device = (*(uint*)(status + 128), *(uint*)(status + 132)),
            SizeBytes = *(long*)(status + 40),
            Modified = (*(long*)(status + 112), *(int*)(status + 120)),
            Created = (*(int*)status & birthTime) == 0 ? default : (*(long*)(status + 80), *(int*)(status + 88)),
        };
    }

    /// <summary>
    /// Returns the status of an absolute host path without following symlinks, or null if it does not exist.
    /// </summary>
    public static FileStatus? StatusOf(string path) => StatusOf(-1, NameOf(path));

    /// <summary>
    /// Returns an extended attribute of at most 64 bytes without following symlinks, or null if it is not set.
    /// </summary>
    public static string? GetAttribute(string path, string attribute)
    {
        var value = new byte[64];
        var length = GetAttribute(Name(NameOf(path)), Name(attribute), value, (nuint)value.Length);
        return length < 0 ? null : Encoding.Latin1.GetString(value, 0, (int)length);
    }

    public static int OpenAt(int directory, string name, int flags, int mode = 0) =>
        Result(OpenAt(directory, Name(name), flags | Native.OpenCloseOnExec, mode));

    public static int MakeDirectory(int directory, string name, int mode) =>
        Result(MakeDirectoryAt(directory, Name(name), mode));

    /// <param name="type">The file type (device or FIFO) and permissions.</param>
    public static int MakeNode(int directory, string name, int type, long major, long minor) => Result(MakeNodeAt(
        directory, Name(name), type,
        (ulong)((minor & 0xff) | (major & 0xfff) << 8 | (minor & ~0xffL) << 12 | (major & ~0xfffL) << 32)));

    public static int MakeSymlink(string target, int directory, string name) =>
        Result(SymbolicLinkAt(Name(target), directory, Name(name)));

    public static int MakeHardLink(int fromDirectory, string from, int directory, string name) =>
        Result(LinkAt(fromDirectory, Name(from), directory, Name(name), 0));

    public static int Remove(int directory, string name, bool isDirectory = false) =>
        Result(UnlinkAt(directory, Name(name), isDirectory ? AtRemoveDirectory : 0));

    public static int Rename(int fromDirectory, string from, int directory, string name) =>
        Result(RenameAt(fromDirectory, Name(from), directory, Name(name)));

    public static int ChangeOwner(int directory, string name, long user, long group) =>
        Result(ChangeOwnerAt(directory, Name(name), (uint)user, (uint)group, AtNoFollow));

    /// <summary>Changes the mode. Follows symlinks, so do not call it on one.</summary>
    public static int ChangeMode(int directory, string name, int mode) =>
        Result(ChangeModeAt(directory, Name(name), (uint)mode, 0));

    /// <param name="seconds">Seconds since the Unix epoch.</param>
    public static int ChangeTime(int directory, string name, long seconds, long nanoseconds)
    {
        var times = stackalloc long[4] { seconds, nanoseconds, seconds, nanoseconds };
        return Result(ChangeTimeAt(directory, Name(name), times, AtNoFollow));
    }

    /// <summary>Sets an extended attribute without following symlinks.</summary>
    public static int SetAttribute(int directory, string name, string attribute, byte[] value) =>
        Result(SetAttribute(Name($"/proc/self/fd/{directory}/{name}"), Name(attribute), value, (nuint)value.Length, 0));

    /// <summary>Calls <c>flock</c>. Closing the last copy of the descriptor releases the lock.</summary>
    public static int Lock(int descriptor, int operation)
    {
        int result;
        do result = Result(LockFile(descriptor, operation));
        while (result == -ErrInterrupted);
        return result;
    }

    /// <summary>Flushes a file system with <c>syncfs</c>.</summary>
    /// <param name="path">Any file on that file system.</param>
    /// <exception cref="IOException">The flush failed.</exception>
    public static void SyncFileSystemOf(string path)
    {
        var file = Open(path, Native.OpenReadOnly);
        var result = file < 0 ? file : Result(SyncFileSystem(file));
        if (file >= 0) _ = Native.Close(file);
        if (result < 0) throw new IOException($"sync the file system of {path}: {ErrorMessage(result)}");
    }

    public static string ErrorMessage(int result) => Marshal.GetPInvokeErrorMessage(-result);

    /// <summary>Converts a .NET file name to this class's encoding: its UTF-8 bytes as Latin-1.</summary>
    public static string NameOf(string text) => Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(text));

    private static byte[] Name(string text)
    {
        var bytes = new byte[text.Length + 1];
        Encoding.Latin1.GetBytes(text, bytes);
        return bytes;
    }

    private static int Result(int result) => result < 0 ? -Marshal.GetLastPInvokeError() : result;

    [LibraryImport("libc", EntryPoint = "syscall", SetLastError = true)]
    private static partial long Syscall(long number, long directory, byte* path, ulong* how, long size);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int OpenPath(string path, int flags, int mode);

    [LibraryImport("libc", EntryPoint = "syncfs", SetLastError = true)]
    private static partial int SyncFileSystem(int descriptor);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    private static partial int LockFile(int descriptor, int operation);

    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true)]
    private static partial int Statx(int directory, byte[] name, int flags, uint mask, byte* status);

    [LibraryImport("libc", EntryPoint = "openat", SetLastError = true)]
    private static partial int OpenAt(int directory, byte[] name, int flags, int mode);

    [LibraryImport("libc", EntryPoint = "mkdirat", SetLastError = true)]
    private static partial int MakeDirectoryAt(int directory, byte[] name, int mode);

    [LibraryImport("libc", EntryPoint = "mknodat", SetLastError = true)]
    private static partial int MakeNodeAt(int directory, byte[] name, int mode, ulong device);

    [LibraryImport("libc", EntryPoint = "symlinkat", SetLastError = true)]
    private static partial int SymbolicLinkAt(byte[] target, int directory, byte[] name);

    [LibraryImport("libc", EntryPoint = "linkat", SetLastError = true)]
    private static partial int LinkAt(int fromDirectory, byte[] from, int directory, byte[] name, int flags);

    [LibraryImport("libc", EntryPoint = "unlinkat", SetLastError = true)]
    private static partial int UnlinkAt(int directory, byte[] name, int flags);

    [LibraryImport("libc", EntryPoint = "renameat", SetLastError = true)]
    private static partial int RenameAt(int fromDirectory, byte[] from, int directory, byte[] name);

    [LibraryImport("libc", EntryPoint = "fchownat", SetLastError = true)]
    private static partial int ChangeOwnerAt(int directory, byte[] name, uint user, uint group, int flags);

    [LibraryImport("libc", EntryPoint = "fchmodat", SetLastError = true)]
    private static partial int ChangeModeAt(int directory, byte[] name, uint mode, int flags);

    [LibraryImport("libc", EntryPoint = "utimensat", SetLastError = true)]
    private static partial int ChangeTimeAt(int directory, byte[] name, long* times, int flags);

    [LibraryImport("libc", EntryPoint = "lgetxattr", SetLastError = true)]
    private static partial nint GetAttribute(byte[] path, byte[] name, [Out] byte[] value, nuint size);

    [LibraryImport("libc", EntryPoint = "lsetxattr", SetLastError = true)]
    private static partial int SetAttribute(byte[] path, byte[] name, byte[] value, nuint size, int flags);
}
