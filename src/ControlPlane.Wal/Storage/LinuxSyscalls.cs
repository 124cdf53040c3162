using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Wal.Storage;

/// <summary>
/// System calls that .NET does not expose: fdatasync, directory fsync, posix_fallocate and O_DIRECT writes.
/// </summary>
internal static partial class LinuxSyscalls
{
    private const int OpenReadOnlyCloseOnExec = 0x80000;
    private const int Interrupted = 4;
    private const int NotSupported = 95;
    private const int Invalid = 22;
    private const int GetFlags = 3;
    private const int SetFlags = 4;

    // The value of O_DIRECT depends on the CPU architecture. Zero if unknown, so that writes use the page cache.
    private static readonly int Direct = RuntimeInformation.ProcessArchitecture switch
    {
        Architecture.X64 => 0x4000,
        Architecture.Arm64 => 0x10000,
        _ => 0,
    };

    /// <summary>
    /// Calls fdatasync, which flushes the data and the metadata needed to read it, but avoids a second write for
    /// timestamps.
    /// </summary>
    public static void SyncData(SafeFileHandle handle, string path)
    {
        while (FdataSync(handle) != 0) ThrowUnlessInterrupted("sync", path);
    }

    /// <summary>
    /// Calls fsync on a directory. Without it, a new or renamed file can disappear after a power loss even if its
    /// contents were synced.
    /// </summary>
    public static void SyncDirectory(string path)
    {
        var descriptor = Open(path, OpenReadOnlyCloseOnExec);
        if (descriptor < 0) throw Failure("open directory", path, Marshal.GetLastPInvokeError());
        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        while (Fsync(handle) != 0) ThrowUnlessInterrupted("sync directory", path);
    }

    /// <summary>Preallocates space with posix_fallocate.</summary>
    /// <returns>
    /// False if the file system does not support it. The caller then extends the file without preallocation.
    /// </returns>
    public static bool TryAllocate(SafeFileHandle handle, string path, long length)
    {
        int error;
        do error = PosixFallocate(handle, 0, length);
        while (error == Interrupted);
        if (error == 0) return true;
        if (error is NotSupported or Invalid) return false;
        throw Failure($"reserve {length} bytes for", path, error);
    }

    /// <summary>Performs one write with O_DIRECT.</summary>
    /// <returns>The number of bytes written, or 0 if the write failed or the file system does not support it.</returns>
    public static int WriteDirect(SafeFileHandle handle, string path, long offset, ReadOnlySpan<byte> bytes)
    {
        var flags = Fcntl(handle, GetFlags, 0);
        if (flags < 0 || Fcntl(handle, SetFlags, flags | Direct) != 0) return 0;
        var written = Pwrite(handle, bytes, bytes.Length, offset);
        if (Fcntl(handle, SetFlags, flags) != 0) throw Failure("set flags of", path, Marshal.GetLastPInvokeError());
        return (int)Math.Max(0, written);
    }

    private static void ThrowUnlessInterrupted(string action, string path)
    {
        var error = Marshal.GetLastPInvokeError();
        if (error != Interrupted) throw Failure(action, path, error);
    }

    private static IOException Failure(string action, string path, int error) =>
        new($"{action} '{path}': {Marshal.GetPInvokeErrorMessage(error)} (errno {error})");

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Fcntl(SafeFileHandle handle, int command, int argument);

    [LibraryImport("libc", EntryPoint = "pwrite")]
    private static partial nint Pwrite(SafeFileHandle handle, ReadOnlySpan<byte> bytes, nint length, long offset);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    private static partial int FdataSync(SafeFileHandle handle);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int Fsync(SafeFileHandle handle);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "posix_fallocate")]
    private static partial int PosixFallocate(SafeFileHandle handle, long offset, long length);
}
