using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Runtimes.Processes;

/// <summary>
/// The mounts at private locations that a container needs only until it has started. These include its subPaths under
/// containerd, which follows symlinks: a running container could swap in one that leads out of the volume.
/// </summary>
/// <param name="data">The agent's data directory.</param>
internal sealed class PinnedPaths(string data) : IDisposable
{
    private readonly List<string> _mountPoints = [];

    /// <summary>Removes mounts left by an agent that was killed during a container start.</summary>
    public static void CleanUp(string data)
    {
        if (!Directory.Exists(Path.Combine(data, "pinned"))) return;
        foreach (var mountPoint in Directory.GetFileSystemEntries(DirectoryOf(data))) Remove(mountPoint);
    }

    /// <exception cref="IOException">The path does not exist, or the agent is not permitted to mount.</exception>
    public BindMount Pin(BindMount mount)
    {
        if (mount.Volume is null) return mount;
        const long bind = 4096;
        var path = Path.GetRelativePath(mount.Volume, mount.Source);
        var volume = FileSyscalls.Open(mount.Volume, FileSyscalls.PathOnly);
        var part = FileSyscalls.OpenInRoot(volume, FileSyscalls.NameOf(path), FileSyscalls.PathOnly);
        _ = Native.Close(volume);
        if (part < 0) throw new IOException($"open subPath {path}: {FileSyscalls.ErrorMessage(part)}");
        try
        {
            var opened = $"/proc/self/fd/{part}";
            var mountPoint = Path.Combine(DirectoryOf(data), $"{Guid.NewGuid():n}");
            if (Directory.Exists(opened)) Directory.CreateDirectory(mountPoint);
            else File.WriteAllBytes(mountPoint, []);
            _mountPoints.Add(mountPoint);
            return Native.Mount(opened, mountPoint, null, bind, null) == 0 ? mount with { Source = mountPoint }
                : throw new IOException($"mount subPath {path}: {Marshal.GetLastPInvokeErrorMessage()}");
        }
        finally
        {
            _ = Native.Close(part);
        }
    }

    /// <summary>Returns an empty directory, from which a mount is detached at the end.</summary>
    public string NewMountPoint()
    {
        _mountPoints.Add(Directory.CreateDirectory(Path.Combine(DirectoryOf(data), $"{Guid.NewGuid():n}")).FullName);
        return _mountPoints[^1];
    }

    public void Dispose() => _mountPoints.ForEach(Remove);

    private static string DirectoryOf(string data) => Directory.CreateDirectory(Path.Combine(data, "pinned"),
        UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute).FullName;

    // Never delete recursively: if it is still mounted, that would delete the volume's files.
    private static void Remove(string mountPoint)
    {
        _ = Native.Unmount(mountPoint, Native.UnmountDetach);
        if (Directory.Exists(mountPoint)) Directory.Delete(mountPoint);
        else File.Delete(mountPoint);
    }
}
