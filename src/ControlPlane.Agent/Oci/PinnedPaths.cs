using System.Runtime.InteropServices;
using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Oci;

/// <summary>
/// Bind-mounts a container's subPaths at private locations until it has started. containerd follows symlinks, and a
/// running container could swap in one that leads out of the volume.
/// </summary>
/// <param name="data">The agent's data directory.</param>
internal sealed class PinnedPaths(string data) : IDisposable
{
    private readonly List<string> _places = [];

    /// <summary>Removes mounts left by an agent that was killed during a container start.</summary>
    public static void Tidy(string data)
    {
        foreach (var place in Directory.GetFileSystemEntries(FolderOf(data))) Remove(place);
    }

    /// <exception cref="IOException">The path does not exist, or the agent is not permitted to mount.</exception>
    public BindMount Pin(BindMount mount)
    {
        if (mount.Volume is null) return mount;
        const long bind = 4096;
        var path = Path.GetRelativePath(mount.Volume, mount.Source);
        var volume = FileCalls.Open(mount.Volume, FileCalls.PathOnly);
        var part = FileCalls.OpenInRoot(volume, FileCalls.NameOf(path), FileCalls.PathOnly);
        _ = Native.Close(volume);
        if (part < 0) throw new IOException($"open subPath {path}: {FileCalls.ErrorText(part)}");
        try
        {
            var (opened, place) = ($"/proc/self/fd/{part}", Path.Combine(FolderOf(data), $"{Guid.NewGuid():n}"));
            if (Directory.Exists(opened)) Directory.CreateDirectory(place);
            else File.WriteAllBytes(place, []);
            _places.Add(place);
            return Native.Mount(opened, place, null, bind, null) == 0 ? mount with { Source = place }
                : throw new IOException($"mount subPath {path}: {Marshal.GetLastPInvokeErrorMessage()}");
        }
        finally
        {
            _ = Native.Close(part);
        }
    }

    public void Dispose() => _places.ForEach(Remove);

    private static string FolderOf(string data) => Directory.CreateDirectory(Path.Combine(data, "pinned"),
        UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute).FullName;

    // Never delete recursively: if it is still mounted, that would delete the volume's files.
    private static void Remove(string place)
    {
        _ = Native.Unmount(place, Native.UnmountDetach);
        if (Directory.Exists(place)) Directory.Delete(place);
        else File.Delete(place);
    }
}
