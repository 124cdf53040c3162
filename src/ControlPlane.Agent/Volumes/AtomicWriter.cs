using ControlPlane.Agent.Linux;

namespace ControlPlane.Agent.Volumes;

/// <summary>One file of a ConfigMap, Secret, downward API or projected volume.</summary>
internal sealed record VolumeFile(byte[] Content, UnixFileMode Mode)
{
    /// <summary>The user who owns the file, or null for the agent's.</summary>
    public long? Owner { get; init; }
}

/// <summary>
/// Atomically replaces all files of a volume, using the kubelet's layout. Config reloaders watch for the rename of
/// <c>..data</c>. Calls for one volume must be serialized.
/// <code>
/// ..ID/KEY   the files
/// ..data     a symlink to ..ID
/// KEY        a symlink to ..data/KEY
/// </code>
/// </summary>
internal static class AtomicWriter
{
    public const UnixFileMode DirectoryMode = (UnixFileMode)0x1ed;

    private const string Data = "..data";
    private const string Temporary = "..data_tmp";
    private const uint UnchangedGroup = uint.MaxValue;

    /// <summary>Returns a value that changes with every write, or null if nothing has been written.</summary>
    public static string? VersionOf(string volume) => new FileInfo(Path.Combine(volume, Data)).LinkTarget;

    /// <summary>
    /// Returns the current files at or below a relative path. Each is read as it is enumerated, because a volume can
    /// hold thousands of copies of a large key.
    /// </summary>
    public static IEnumerable<KeyValuePair<string, VolumeFile>> Read(string volume, string subPath)
    {
        if (VersionOf(volume) is not { } version) return [];
        var root = Path.Combine(volume, version);
        return PathsIn(root).Where(path => MountTable.Contains(subPath, path))
            .Select(path => KeyValuePair.Create(path, ReadFile(Path.Combine(root, path))));
    }

    /// <summary>Returns whether the volume contains exactly these files.</summary>
    public static bool IsCurrent(string volume, IReadOnlyDictionary<string, VolumeFile> files) =>
        VersionOf(volume) is { } version
            && files.All(file => HasContent(Path.Combine(volume, version, file.Key), file.Value))
            && PathsIn(Path.Combine(volume, version)).All(
                path => files.ContainsKey(path) || IsMountPoint(volume, version, path));

    /// <summary>Replaces the volume's files, unless they are already current.</summary>
    /// <param name="files">The files by normalized relative path.</param>
    /// <param name="group">The pod's <c>fsGroup</c>, or null.</param>
    public static void Write(string volume, IReadOnlyDictionary<string, VolumeFile> files, long? group)
    {
        var previous = VersionOf(volume);
        var version = previous;
        if (!IsCurrent(volume, files))
        {
            version = $"..{Guid.NewGuid():n}";
            CreateDirectory(volume);
            WriteFiles(Path.Combine(volume, version), files, group);
            Link(volume, Data, version);
        }

        // Run this even if nothing changed, since a crash may have interrupted the previous write here.
        var visible = files.Keys.Select(path => path.Split('/')[0]).ToHashSet();
        foreach (var entry in new DirectoryInfo(volume).GetFileSystemInfos())
        {
            if (entry.Name == Data || entry.Name == version) continue;
            var isLink = entry.LinkTarget is not null;

            // Entries that are not symlinks are mount points of nested volumes, or files from an agent that did not use
            // this layout.
            var isStale = entry.Name.StartsWith("..", StringComparison.Ordinal)
                || (isLink ? !visible.Remove(entry.Name) : previous is null);
            if (isStale) RecursiveDelete.Delete(entry.FullName);
            else visible.Remove(entry.Name);
        }

        foreach (var name in visible) Link(volume, name, $"{Data}/{name}");
    }

    /// <summary>Writes files into a new directory. Their modes do not depend on the agent's umask.</summary>
    public static void WriteFiles(string directory, IEnumerable<KeyValuePair<string, VolumeFile>> files, long? group)
    {
        CreateDirectory(directory);
        foreach (var (path, file) in files)
        {
            var target = Path.Combine(directory, path);
            CreateDirectory(Path.GetDirectoryName(target)!);
            File.WriteAllBytes(target, file.Content);
            File.SetUnixFileMode(target, file.Mode);

            // Without root, all containers run as the agent's user.
            if (file.Owner is { } owner && Environment.IsPrivilegedProcess && !UserNamespace.IsRootless
                && Native.ChangeOwner(target, (uint)owner, UnchangedGroup) != 0)
            {
                throw new IOException($"cannot give {target} to user {owner} on this file system");
            }
        }

        if (group is not null) VolumeOwnership.ApplyReadOnly(directory, group.Value);
    }

    /// <summary>Creates the mount point of another volume inside this one, which containers see read-only.</summary>
    public static void CreateMountPoint(string volume, string path, bool isDirectory)
    {
        var target = Path.Combine(volume, path);
        if (Path.Exists(target)) return;
        CreateDirectory(isDirectory ? target : Path.GetDirectoryName(target)!);
        if (isDirectory) return;
        File.WriteAllBytes(target, []);
        File.SetUnixFileMode(target, UnixFileMode.StickyBit);
    }

    private static VolumeFile ReadFile(string path)
    {
        using var file = File.OpenHandle(path);
        return new(File.ReadAllBytes(path), File.GetUnixFileMode(file))
        {
            Owner = FileSyscalls.OwnerOf((int)file.DangerousGetHandle()) is { User: > 0 and var user } ? user : null,
        };
    }

    private static IEnumerable<string> PathsIn(string root) => Directory
        .EnumerateFiles(root, "*", SearchOption.AllDirectories).Select(path => Path.GetRelativePath(root, path));

    // The sticky bit marks a file mount point inside one of the volume's directories. Rewriting it would detach the
    // mount.
    private static bool IsMountPoint(string volume, string version, string path) =>
        File.GetUnixFileMode(Path.Combine(volume, version, path)).HasFlag(UnixFileMode.StickyBit);

    // Modes are not compared: they come from the pod's spec, which cannot change.
    private static bool HasContent(string path, VolumeFile file) =>
        File.Exists(path) && File.ReadAllBytes(path).AsSpan().SequenceEqual(file.Content);

    // A symlink cannot be overwritten, so rename a new one over it. Readers then see either the old or the new target.
    private static void Link(string volume, string name, string target)
    {
        var directory = FileSyscalls.Open(volume, FileSyscalls.PathOnly);
        _ = FileSyscalls.Remove(directory, Temporary);
        var result = FileSyscalls.MakeSymlink(FileSyscalls.NameOf(target), directory, Temporary);
        if (result == 0) result = FileSyscalls.Rename(directory, Temporary, directory, FileSyscalls.NameOf(name));
        _ = Native.Close(directory);
        if (result < 0) throw new IOException($"link {name} in {volume}: {FileSyscalls.ErrorMessage(result)}");
    }

    // One level at a time, so that no parent's mode depends on the agent's umask.
    private static void CreateDirectory(string path)
    {
        if (Directory.Exists(path)) return;
        CreateDirectory(Path.GetDirectoryName(path)!);
        Directory.CreateDirectory(path);
        File.SetUnixFileMode(path, DirectoryMode);
    }
}
