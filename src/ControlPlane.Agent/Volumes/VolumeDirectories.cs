using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.PersistentVolumes;

namespace ControlPlane.Agent.Volumes;

/// <summary>
/// Manages the directories of local persistent volumes, <c>&lt;data&gt;/volumes/&lt;volume&gt;/</c>. They survive pod,
/// agent and host restarts, until their claim is deleted.
/// </summary>
/// <param name="data">The agent's data directory.</param>
internal sealed class VolumeDirectories(string data)
{
    /// <summary>Returns the directory of a volume on this node, creating it if necessary.</summary>
    public string Ensure(PersistentVolume volume)
    {
        var path = PathOf(volume);
        if (Directory.Exists(path)) return path;
        Directory.CreateDirectory(path);
        // World-writable like an emptyDir, since containers may run as any user.
        File.SetUnixFileMode(path, (UnixFileMode)0x1ff);
        return path;
    }

    public void Remove(PersistentVolume volume)
    {
        var path = PathOf(volume);

        // A container with Bidirectional propagation may have left other file systems mounted here.
        MountTable.UnmountBelow(path);
        if (Directory.Exists(path)) Directory.Delete(path, recursive: true);
    }

    private string PathOf(PersistentVolume volume)
    {
        // The server has validated the name, so it cannot escape the directory.
        var name = volume.Spec.Csi!.VolumeHandle;
        Invariant.That(name.Length > 0 && name[0] != '.' && !name.Contains('/'));
        return Path.Combine(Path.GetFullPath(data), "volumes", name);
    }
}
