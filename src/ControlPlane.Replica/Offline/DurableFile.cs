using System.Text;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Replica.Offline;

/// <summary>Crash-safe file operations for the projects that do not reference the WAL.</summary>
public static class DurableFile
{
    /// <summary>
    /// Syncs a file, renames it over <paramref name="target"/> on the same file system, and syncs the directory.
    /// </summary>
    public static void Publish(string temporary, string target)
    {
        using (var file = File.OpenHandle(temporary, access: FileAccess.Write)) RandomAccess.FlushToDisk(file);
        var directory = Path.GetDirectoryName(Path.GetFullPath(target))!;
        CreateDirectory(directory);
        File.Move(temporary, target, overwrite: true);
        new DiskDirectory(directory).Sync();
    }

    /// <summary>Renames a directory whose content is already durable, and syncs its new parent.</summary>
    public static void PublishDirectory(string temporary, string target)
    {
        Directory.Move(temporary, target);
        new DiskDirectory(Path.GetDirectoryName(Path.GetFullPath(target))!).Sync();
    }

    /// <summary>Replaces a file, or a symbolic link's target, atomically with mode 0600. Durable on return.</summary>
    public static void Write(string path, string text)
    {
        var given = new FileInfo(path);
        path = given.LinkTarget is null ? given.FullName : given.ResolveLinkTarget(returnFinalTarget: true)!.FullName;
        CreateDirectory(Path.GetDirectoryName(path)!);
        var temporary = $"{path}.{Environment.ProcessId}.new";
        using (var file = new FileStream(temporary, new FileStreamOptions
        {
            Mode = FileMode.Create,
            Access = FileAccess.Write,
            UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        }))
        {
            file.Write(Encoding.UTF8.GetBytes(text));
        }

        Publish(temporary, path);
    }

    /// <summary>Creates a directory and its missing parents with mode 0700, and syncs their entries.</summary>
    public static void CreateDirectory(string path)
    {
        if (Directory.Exists(path)) return;
        var parent = Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)))!;
        CreateDirectory(parent);
        Directory.CreateDirectory(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        new DiskDirectory(parent).Sync();
    }
}
