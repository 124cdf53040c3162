using ControlPlane.Agent.Linux;
using ControlPlane.Images.Layers;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>Identifies one state of an inode, if that was old enough when it was read.</summary>
/// <param name="ChangedAt">The ctime, which no process can set.</param>
internal readonly record struct EntryVersion(int Type, long Inode, long SizeBytes, DateTimeOffset ChangedAt);

/// <summary>An entry of a volume, as a walk has found it. Valid only during the visit.</summary>
/// <param name="Path">In the archive, in Latin-1.</param>
internal sealed record VolumeEntry(int Parent, string Name, string Path, FileStatus Status, DateTimeOffset ChangedAt)
{
    public EntryVersion Version => new(Status.Type, Status.Inode, Status.SizeBytes, ChangedAt);

    public bool IsFile => Status.Type == FileStatus.RegularType;

    public bool IsDirectory => Status.Type == FileStatus.DirectoryType;

    /// <summary>Visits parents before their entries. Skips sockets, devices and other mounts.</summary>
    /// <param name="leave">Gets each directory again after its entries, with the status that it has then.</param>
    public static void Walk(int root, Action<VolumeEntry> visit, Action<VolumeEntry> leave)
    {
        Visit(Find(root, "", ".") ?? throw new IOException("cannot read the volume; check the node's disk"), depth: 0);

        void Visit(VolumeEntry entry, int depth)
        {
            VolumeArchiver.RequireShortPath(entry.Path, depth);
            visit(entry);
            if (!entry.IsDirectory) return;
            using var directory = entry.Open();
            if (directory is null) return;
            var descriptor = (int)directory.DangerousGetHandle();
            foreach (var name in RecursiveDelete.NamesIn(descriptor).Order(StringComparer.Ordinal))
            {
                if (Find(descriptor, name, $"{entry.Path}/{name}") is { } inner) Visit(inner, depth + 1);
            }

            if (Find(descriptor, "", entry.Path) is { } after) leave(after);
        }
    }

    /// <summary>Returns the entry as it is now, or null if it is gone.</summary>
    public VolumeEntry? Refresh() => Find(Parent, Name, Path);

    /// <summary>Reads everything but a file's content. Null if the entry was deleted or replaced.</summary>
    /// <param name="content">For a regular file, which the caller disposes.</param>
    public LayerEntry? Describe(byte[] buffer, out SafeFileHandle? content)
    {
        content = null;
        using var handle = Open();
        if (handle is null) return null;
        var descriptor = (int)handle.DangerousGetHandle();
        var header = VolumeArchiver.HeaderOf(descriptor, Path, Status);
        if (Status.Type == FileSyscalls.NamedPipe) return header with { Kind = LayerEntryKind.NamedPipe };
        if (Status.Type == FileStatus.SymlinkType)
        {
            return header with { Kind = LayerEntryKind.SymbolicLink, Target = OpenFiles.TargetOf(descriptor) };
        }

        var opened = VolumeArchiver.Reopen(descriptor, ref header, buffer);
        if (IsFile) content = opened;
        else opened.Dispose();
        return IsFile ? header with { SizeBytes = Status.SizeBytes } : header with { Kind = LayerEntryKind.Directory };
    }

    private static VolumeEntry? Find(int parent, string name, string path)
    {
        if (FileSyscalls.StatusOf(parent, name, out var changedAt) is not { } status) return null;
        var isArchived = status.Type
            is FileStatus.RegularType or FileStatus.DirectoryType or FileStatus.SymlinkType or FileSyscalls.NamedPipe;
        var isOtherMount = status.IsMountPoint && path != ".";
        return isArchived && !isOtherMount ? new VolumeEntry(parent, name, path, status, changedAt) : null;
    }

    private SafeFileHandle? Open()
    {
        var flags = FileSyscalls.PathOnly | FileSyscalls.NoFollow;
        var descriptor = FileSyscalls.OpenAt(Parent, Name == "" ? "." : Name, flags);
        if (descriptor == -Native.ErrNoSuchFile) return null;
        var handle = VolumeArchiver.Own(descriptor, Path);
        if (FileSyscalls.StatusOf(descriptor, "") is { } now && (now.Type, now.Inode) == (Status.Type, Status.Inode))
        {
            return handle;
        }

        handle.Dispose();
        return null;
    }
}
