using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Platform;

/// <summary>What a completed write survives.</summary>
internal enum Durability
{
    /// <summary>Nothing is synced. After a power loss the file may be old, missing or empty.</summary>
    ProcessCrash,

    /// <summary>The file and its directory are synced. Required for keys, credentials and identities.</summary>
    PowerLoss,
}

/// <summary>
/// Replaces files so that a reader sees the old or the new content, never a part. On Windows, modes are ignored and
/// directories are not synced.
/// </summary>
internal static partial class AtomicFile
{
    /// <summary>Mode 0600.</summary>
    public const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>Mode 0644.</summary>
    public const UnixFileMode WorldReadable = OwnerOnly | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    private const int Interrupted = 4;
    private const int Invalid = 22;

    /// <summary>
    /// Creates or replaces a file in an existing directory. A symbolic link is replaced, not followed. A crash can
    /// leave a file named <c>*.new</c> next to it.
    /// </summary>
    /// <param name="mode">The umask does not apply. The file never has a wider mode.</param>
    public static void Write(string path, ReadOnlySpan<byte> content, UnixFileMode mode, Durability durability)
    {
        // Unique, for concurrent writers, and independent of the target's name, which may have the maximum length.
        var temporary = Path.Combine(ParentOf(path), $".{Path.GetRandomFileName()}.new");
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, BufferSize = 0 };
        if (!OperatingSystem.IsWindows()) options.UnixCreateMode = mode;
        var file = new FileStream(temporary, options);
        try
        {
            using (file) file.Write(content);
            if (mode != OwnerOnly && !OperatingSystem.IsWindows()) File.SetUnixFileMode(temporary, mode);
            Publish(temporary, path, durability);
        }
        catch
        {
            File.Delete(temporary);
            throw;
        }
    }

    /// <inheritdoc cref="Write(string, ReadOnlySpan{byte}, UnixFileMode, Durability)"/>
    public static void Write(string path, string content, UnixFileMode mode, Durability durability) =>
        Write(path, Encoding.UTF8.GetBytes(content), mode, durability);

    /// <summary>
    /// Writes a key or credential durably with mode 0600, and creates its directory. Follows a symbolic link, since
    /// operators keep such files on other volumes.
    /// </summary>
    public static void WriteSecret(string path, string content)
    {
        var given = new FileInfo(path);
        path = given.LinkTarget is null ? given.FullName : given.ResolveLinkTarget(returnFinalTarget: true)!.FullName;
        CreateDirectory(ParentOf(path));
        Write(path, content, OwnerOnly, Durability.PowerLoss);
    }

    /// <summary>Renames a closed file over a target on the same file system, creating the target's directory.</summary>
    public static void Publish(string temporary, string target, Durability durability)
    {
        if (durability == Durability.PowerLoss)
        {
            using var file = File.OpenHandle(temporary, access: FileAccess.Write);
            RandomAccess.FlushToDisk(file);
        }

        if (ParentOf(temporary) != ParentOf(target)) CreateDirectory(ParentOf(target));
        File.Move(temporary, target, overwrite: true);
        if (durability == Durability.PowerLoss) SyncDirectory(ParentOf(target));
    }

    /// <summary>Renames a directory whose content is already durable, and syncs its new parent.</summary>
    public static void PublishDirectory(string temporary, string target)
    {
        Directory.Move(temporary, target);
        SyncDirectory(ParentOf(target));
    }

    /// <summary>Creates a directory and its missing parents with mode 0700, and syncs their entries.</summary>
    public static void CreateDirectory(string path)
    {
        if (Directory.Exists(path)) return;
        CreateDirectory(ParentOf(path));
        if (OperatingSystem.IsWindows()) Directory.CreateDirectory(path);
        else Directory.CreateDirectory(path, OwnerOnly | UnixFileMode.UserExecute);
        SyncDirectory(ParentOf(path));
    }

    private static string ParentOf(string path) =>
        Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)))
        ?? throw new DirectoryNotFoundException($"'{path}' has no parent directory; choose another path");

    private static void SyncDirectory(string path)
    {
        if (OperatingSystem.IsWindows()) return;
        var closeOnExec = OperatingSystem.IsMacOS() ? 0x1000000 : 0x80000;
        var descriptor = Open(path, closeOnExec);
        if (descriptor < 0) throw Failure();
        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        while (Fsync(descriptor) != 0)
        {
            // EINVAL: the file system cannot sync directories, as with some network shares.
            if (Marshal.GetLastPInvokeError() == Invalid) return;
            if (Marshal.GetLastPInvokeError() != Interrupted) throw Failure();
        }

        IOException Failure() => new($"sync directory '{path}': {Marshal.GetLastPInvokeErrorMessage()}");
    }

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int Fsync(int descriptor);
}
