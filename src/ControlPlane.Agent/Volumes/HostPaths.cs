using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Volumes;

/// <summary>Creates and checks the path of a <c>hostPath</c> volume according to its <c>type</c>.</summary>
internal static class HostPaths
{
    /// <returns>The path.</returns>
    /// <exception cref="VolumeMountException">The path is missing or has the wrong type.</exception>
    public static string Prepare(string volume, HostPathSource host)
    {
        var type = host.Type ?? "";
        if (TypeOf(host.Path) is null)
        {
            // As in Kubernetes, the runtime would create a missing path without a type, and FileOrCreate creates no
            // parent.
            if (type is "" or "DirectoryOrCreate") Directory.CreateDirectory(host.Path, (UnixFileMode)0x1ed);
            else if (type == "FileOrCreate" && Directory.Exists(Path.GetDirectoryName(host.Path)))
            {
                File.AppendAllText(host.Path, "");
            }
        }

        var (wanted, word) = type switch
        {
            "Directory" or "DirectoryOrCreate" => (FileStatus.DirectoryType, "directory"),
            "File" or "FileOrCreate" => (FileStatus.RegularType, "file"),
            "Socket" => (FileStatus.SocketType, "socket file"),
            "CharDevice" => (FileSyscalls.CharacterDevice, "character device"),
            "BlockDevice" => (FileSyscalls.BlockDevice, "block device"),
            _ => (0, ""),
        };
        return wanted == 0 || TypeOf(host.Path) == wanted ? host.Path : throw new VolumeMountException(volume,
            $"hostPath type check failed: {host.Path} is not a {word}; create it on the node, or change the type");
    }

    // Follows symlinks, as the mount will.
    private static int? TypeOf(string path)
    {
        var file = FileSyscalls.Open(path, FileSyscalls.PathOnly);
        if (file < 0) return null;
        var type = FileSyscalls.OwnerOf(file)?.Mode & 0xf000;
        _ = Native.Close(file);
        return type;
    }
}
