using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent;

/// <summary>
/// The user who started this process with sudo. That user can change the paths at any time, so files are handed over
/// through descriptors, and only root's own symbolic links are followed.
/// </summary>
public sealed record SudoUser(uint UserId, uint GroupId)
{
    private const int PrivateDirectoryMode = 0b111_000_000;

    // The kernel's limit.
    private const int LinksMax = 40;

    /// <summary>Null unless this process is root on the host, on behalf of another user.</summary>
    public static SudoUser? Current
    {
        get
        {
            if (Rootless.IsActive) return null;
            if (!uint.TryParse(Environment.GetEnvironmentVariable("SUDO_UID"), out var user) || user == 0) return null;
            var hasGroup = uint.TryParse(Environment.GetEnvironmentVariable("SUDO_GID"), out var group);
            return new(user, hasGroup ? group : user);
        }
    }

    /// <summary>Returns whether a path exists and is the user's. A link counts, not its target.</summary>
    public bool Owns(string path)
    {
        var descriptor = FileSyscalls.Open(path, FileSyscalls.PathOnly | FileSyscalls.NoFollow);
        if (descriptor < 0) return false;
        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        return FileSyscalls.OwnerOf(descriptor)?.User == UserId;
    }

    /// <summary>Gives a directory to the user, without its content. Creates it if it is missing.</summary>
    /// <exception cref="UserException">The path has a link that is not root's.</exception>
    public void GiveDirectory(string path)
    {
        using var directory = OpenDirectory(path);
        Check(FileSyscalls.ChangeOwner(NumberOf(directory), ".", UserId, GroupId), path);
    }

    /// <summary>Writes a file that only the user can read. A link of that name is replaced.</summary>
    /// <exception cref="UserException">The directory's path has a link that is not root's.</exception>
    public void WriteSecret(string path, ReadOnlySpan<byte> content)
    {
        const int Flags = Native.OpenWriteOnly | FileSyscalls.Create | FileSyscalls.Exclusive;
        using var directory = OpenDirectory(Path.GetDirectoryName(path)!);
        var parent = NumberOf(directory);
        var temporary = $".{Path.GetRandomFileName()}.new";
        using var file = HandleOf(FileSyscalls.OpenAt(parent, temporary, Flags, (int)AtomicFile.OwnerOnly), path);
        try
        {
            RandomAccess.Write(file, content, fileOffset: 0);
            if (Native.ChangeOwner(NumberOf(file), UserId, GroupId) != 0) Check(-Marshal.GetLastPInvokeError(), path);
            Check(FileSyscalls.Rename(parent, temporary, parent, FileSyscalls.NameOf(Path.GetFileName(path))), path);
        }
        catch
        {
            FileSyscalls.Remove(parent, temporary);
            throw;
        }
    }

    // Opens each part of an absolute path relative to its parent. Missing parts are created for the user.
    private SafeFileHandle OpenDirectory(string path, int linkCount = 0)
    {
        var flags = FileSyscalls.PathOnly | FileSyscalls.DirectoryOnly;
        path = Path.TrimEndingDirectorySeparator(path);
        if (Path.GetDirectoryName(path) is not { } above) return HandleOf(FileSyscalls.Open(path, flags), path);

        using var directory = OpenDirectory(above, linkCount);
        var parent = NumberOf(directory);
        var name = FileSyscalls.NameOf(Path.GetFileName(path));
        if (FileSyscalls.StatusOf(parent, name)?.Type == FileStatus.SymlinkType)
        {
            if (IsOnlyRootWritable(parent) && linkCount < LinksMax)
            {
                var target = new FileInfo($"/proc/self/fd/{parent}/{Path.GetFileName(path)}").LinkTarget!;
                return OpenDirectory(Path.GetFullPath(target, above), linkCount + 1);
            }

            throw new UserException($"{path} is a symbolic link, which root does not follow for another user; remove "
                + "it, or pass the real path with --data and --kubeconfig");
        }

        var isNew = FileSyscalls.MakeDirectory(parent, name, PrivateDirectoryMode) == 0;
        var opened = HandleOf(FileSyscalls.OpenAt(parent, name, flags | FileSyscalls.NoFollow), path);
        if (isNew) Check(FileSyscalls.ChangeOwner(NumberOf(opened), ".", UserId, GroupId), path);
        return opened;
    }

    private static bool IsOnlyRootWritable(int directory)
    {
        const int OthersWrite = (int)(UnixFileMode.GroupWrite | UnixFileMode.OtherWrite);
        return FileSyscalls.OwnerOf(directory) is { User: 0 } status && (status.Mode & OthersWrite) == 0;
    }

    private static int NumberOf(SafeFileHandle handle) => (int)handle.DangerousGetHandle();

    private static SafeFileHandle HandleOf(int result, string path) => new(Check(result, path), ownsHandle: true);

    private static int Check(int result, string path) => result >= 0 ? result
        : throw new IOException($"cannot give {path} to the user of sudo: {FileSyscalls.ErrorMessage(result)}");
}
