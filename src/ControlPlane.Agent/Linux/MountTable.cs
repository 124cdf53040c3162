using System.Runtime.InteropServices;

namespace ControlPlane.Agent.Linux;

/// <summary>Reads and changes the mounts of the agent's mount namespace.</summary>
internal static class MountTable
{
    private const long Bind = 4096, Shared = 1 << 20, Restrictions = 2 | 4 | 8;

    public static bool IsMountPoint(string path) => FileSyscalls.StatusOf(path) is { IsMountPoint: true };

    /// <summary>Returns whether two existing paths are on the same file system.</summary>
    public static bool ShareDevice(string one, string other) => DeviceOf(RealPath(one)) == DeviceOf(RealPath(other));

    /// <summary>
    /// Returns the <c>nosuid</c>, <c>nodev</c> and <c>noexec</c> flags of the mount that contains a path. A remount
    /// must repeat them: otherwise it clears them, which fails in a user namespace.
    /// </summary>
    public static long RestrictionsOf(string path) => FlagsOf(path) & Restrictions;

    /// <summary>Sets <c>nodev</c> on a mount, and so on the bind mounts that are made from it later.</summary>
    /// <exception cref="IOException">The remount failed.</exception>
    public static void ForbidDevices(string mountPoint)
    {
        const long readOnly = 1, noDevices = 4, remount = 32;
        var kept = FlagsOf(mountPoint) & (Restrictions | readOnly);
        if (Native.Mount("", mountPoint, null, Bind | remount | kept | noDevices, null) == 0) return;
        throw new IOException($"remount {mountPoint} with nodev: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    /// <summary>Returns whether an existing path is on a shared mount.</summary>
    public static bool IsShared(string path)
    {
        var real = RealPath(path);
        return Read().Where(mount => Contains(mount.Path, real)).OrderBy(mount => mount.Path.Length).Last().IsShared;
    }

    /// <summary>Makes a directory a shared mount, unless it is already on one.</summary>
    /// <exception cref="IOException">The agent is not permitted to mount.</exception>
    public static void MakeShared(string directory)
    {
        if (IsShared(directory)) return;
        if ((IsMountPoint(directory) || Native.Mount(directory, directory, null, Bind, null) == 0)
            && Native.Mount("", directory, null, Shared, null) == 0) return;
        throw new IOException($"make {directory} a shared mount: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    /// <summary>Detaches every mount at or below a directory, so that deleting it cannot reach their files.</summary>
    public static void UnmountBelow(string directory)
    {
        const int noFollow = 8;
        if (!Directory.Exists(directory)) return;
        var real = RealPath(directory);
        foreach (var (path, _, _) in Read().Where(mount => Contains(real, mount.Path)).Reverse())
        {
            _ = Native.Unmount(path, Native.UnmountDetach | noFollow);
        }
    }

    /// <summary>Returns whether a path is at or below a directory. Both must be absolute and normalized.</summary>
    public static bool Contains(string directory, string path) =>
        path == directory || path.StartsWith(directory.TrimEnd('/') + "/", StringComparison.Ordinal);

    /// <summary>Returns a mount point at or below a path, or null. Does not follow a symlink at the path.</summary>
    public static string? FirstBelow(string path)
    {
        var real = Path.Combine(RealPath(Path.GetDirectoryName(path)!), Path.GetFileName(path));
        return Read().Select(mount => mount.Path).FirstOrDefault(mount => Contains(real, mount));
    }

    /// <summary>Returns whether anything is mounted inside an existing directory.</summary>
    public static bool HasMountsInside(string directory)
    {
        var real = RealPath(directory);
        return Read().Any(mount => mount.Path != real && Contains(real, mount.Path));
    }

    /// <summary>Resolves the symlinks in an existing path.</summary>
    public static string RealPath(string path)
    {
        var file = FileSyscalls.Open(path, FileSyscalls.PathOnly);
        if (file < 0) throw new IOException($"open {path}: {FileSyscalls.ErrorMessage(file)}");
        var real = new FileInfo($"/proc/self/fd/{file}").LinkTarget;
        _ = Native.Close(file);
        return real ?? path;
    }

    private static unsafe long FlagsOf(string path)
    {
        const int fieldCount = 16, flagsField = 9;
        var status = stackalloc long[fieldCount];
        return Native.FileSystemStatus(path, status) == 0 ? status[flagsField] : 0;
    }

    private static string? DeviceOf(string path) =>
        Read().Where(mount => Contains(mount.Path, path)).OrderBy(mount => mount.Path.Length).LastOrDefault().Device;

    // proc_pid_mountinfo(5): the mount point is the fifth field, with four characters escaped in octal.
    private static IEnumerable<(string Path, bool IsShared, string Device)> Read() => File
        .ReadAllLines("/proc/self/mountinfo").Select(line => (
            line.Split(' ')[4].Replace(@"\040", " ").Replace(@"\011", "\t").Replace(@"\012", "\n")
                .Replace(@"\134", @"\"),
            line.Contains(" shared:", StringComparison.Ordinal),
            line.Split(' ')[2]));
}
