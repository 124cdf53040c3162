using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.PersistentVolumes;

namespace ControlPlane.Agent.Volumes;

/// <summary>The folders of volumes: <c>&lt;data&gt;/volumes/&lt;volume&gt;/</c>. They outlive pods, agents and the
/// machine's restarts, until their claim is deleted.</summary>
/// <param name="data">The agent's data folder.</param>
internal sealed class VolumeFolders(string data)
{
    /// <summary>The folder of a volume of this node, made when it is not there yet.</summary>
    public string Make(PersistentVolume volume)
    {
        var path = PathOf(volume);
        if (Directory.Exists(path)) return path;
        Directory.CreateDirectory(path);
        // Containers may run as any user, as with an emptyDir.
        File.SetUnixFileMode(path, (UnixFileMode)0x1ff);
        return path;
    }

    public void Remove(PersistentVolume volume)
    {
        var path = PathOf(volume);

        // A container with Bidirectional propagation may have left a mount of other files here.
        MountTable.UnmountBelow(path);
        if (Directory.Exists(path)) Directory.Delete(path, recursive: true);
    }

    private string PathOf(PersistentVolume volume)
    {
        // The server has checked the name: it does not lead elsewhere.
        var name = volume.Spec.Csi!.VolumeHandle;
        Invariant.That(name.Length > 0 && name[0] != '.' && !name.Contains('/'));
        return Path.Combine(Path.GetFullPath(data), "volumes", name);
    }
}
