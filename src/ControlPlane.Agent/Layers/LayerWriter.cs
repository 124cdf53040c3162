using ControlPlane.Agent.Linux;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Layers;

/// <summary>
/// Unpacks one layer into an empty directory, in overlayfs format. Paths are resolved with <c>RESOLVE_IN_ROOT</c>, so
/// no archive entry can escape the directory.
/// </summary>
internal sealed class LayerWriter : IDisposable
{
    private const string WhiteoutPrefix = ".wh.";
    private const string OpaqueName = ".wh..wh..opq";
    private const int ErrNotPermitted = 1;

    private readonly SafeFileHandle _root;
    private readonly byte[] _buffer = new byte[1 << 17];
    private readonly HashSet<string> _undescribed = new(StringComparer.Ordinal);
    private readonly bool _isRootless;
    private string? _openName;
    private SafeFileHandle? _open;

    /// <param name="folder">Created if it does not exist.</param>
    /// <param name="isRootless">
    /// Defaults to <see cref="LayerPrivileges.IsRootless"/>. If true, owners and attributes that cannot be set are
    /// skipped, and devices become empty files.
    /// </param>
    public LayerWriter(string folder, bool? isRootless = null)
    {
        _isRootless = isRootless ?? LayerPrivileges.IsRootless;
        Directory.CreateDirectory(folder);
        _root = Handle(FileCalls.Open(folder, FileCalls.PathOnly | FileCalls.IsFolder), folder, "open");
    }

    /// <summary>
    /// Parent directories that have no entry in the archive. They inherit their owner and mode from a lower layer.
    /// </summary>
    public IReadOnlyCollection<string> Undescribed => _undescribed;

    /// <exception cref="InvalidDataException">The archive is corrupt.</exception>
    /// <exception cref="IOException">A system call failed.</exception>
    public void Write(LayerReader archive)
    {
        var folders = new Stack<LayerEntry>();
        while (archive.Next() is { } entry)
        {
            var path = Clean(entry.Name);
            var (folder, name) = Split(path);
            if (name.Length == 0)
            {
                // The root itself: "./".
                Describe(_root, ".", path, entry);
                continue;
            }

            if (name.StartsWith(WhiteoutPrefix, StringComparison.Ordinal))
            {
                Hide(folder, name);
                continue;
            }

            Make(archive, entry, path, folder, name);
            if (entry.Kind == LayerEntryKind.Folder) folders.Push(entry);
        }

        // Set directory mtimes last, since creating entries in a directory changes them.
        while (folders.TryPop(out var entry))
        {
            using var folder = OpenFolder(Clean(entry.Name));
            if (folder is null) continue;
            _ = FileCalls.ChangeTime((int)folder.DangerousGetHandle(), ".", entry.Seconds, entry.Nanoseconds);
        }
    }

    /// <summary>Gives an implicit directory the owner and mode that it has in a lower layer.</summary>
    public void Adopt(string folder, long user, long group, int mode)
    {
        // A later entry may have replaced the directory.
        using var opened = OpenFolder(folder);
        if (opened is null) return;
        ChangeOwner((int)opened.DangerousGetHandle(), ".", folder, user, group);
        Check(FileCalls.ChangeMode((int)opened.DangerousGetHandle(), ".", mode), folder, "change the mode of");
    }

    public void Dispose()
    {
        _open?.Dispose();
        _root.Dispose();
    }

    /// <summary>Opens a directory by its path in the archive, without letting a symlink escape the root.</summary>
    private SafeFileHandle? OpenFolder(string path)
    {
        var opened = FileCalls.OpenInRoot(Root, path, FileCalls.PathOnly | FileCalls.IsFolder | FileCalls.NoFollow);
        return opened < 0 ? null : new(opened, ownsHandle: true);
    }

    private int Root => (int)_root.DangerousGetHandle();

    private void Make(LayerReader archive, LayerEntry entry, string path, string folder, string name)
    {
        if (_isRootless && entry.Kind is LayerEntryKind.CharacterDevice or LayerEntryKind.BlockDevice)
        {
            entry = entry with { Kind = LayerEntryKind.File };
        }

        var parent = Open(folder);
        var made = Create(parent, name, entry);
        if (made == -FileCalls.ErrExists)
        {
            if (entry.Kind == LayerEntryKind.Folder && IsFolder(parent, name)) made = 0;
            else
            {
                // The last entry with a name wins. The cached open directory may be among those deleted.
                FolderRemoval.Delete((int)parent.DangerousGetHandle(), name);
                _openName = null;
                parent = Open(folder);
                made = Create(parent, name, entry);
            }
        }

        Check(made, path, "unpack");
        _undescribed.Remove(path);
        if (entry.Kind == LayerEntryKind.File)
        {
            using var file = new SafeFileHandle(made, ownsHandle: true);
            foreach (var segment in entry.Segments ?? [new(0, entry.SizeBytes)]) Copy(archive, file, segment);
            if (entry.Segments is not null) RandomAccess.SetLength(file, entry.SizeBytes);
        }

        // A hard link shares the metadata of its target.
        if (entry.Kind != LayerEntryKind.HardLink) Describe(parent, name, path, entry);
    }

    private void Copy(LayerReader archive, SafeFileHandle file, SparseSegment segment)
    {
        var (at, end) = (segment.Offset, segment.Offset + segment.Length);
        for (int count; (count = archive.Read(_buffer.AsSpan(0, (int)Math.Min(_buffer.Length, end - at)))) > 0;)
        {
            RandomAccess.Write(file, _buffer.AsSpan(0, count), at);
            at += count;
        }
    }

    private int Create(SafeFileHandle parent, string name, LayerEntry entry)
    {
        var folder = (int)parent.DangerousGetHandle();
        return entry.Kind switch
        {
            LayerEntryKind.File => FileCalls.OpenAt(folder, name,
                Native.OpenWriteOnly | FileCalls.Create | FileCalls.Exclusive | FileCalls.NoFollow, 0x180 /* 0600 */),
            LayerEntryKind.Folder => FileCalls.MakeFolder(folder, name, 0x1c0 /* 0700 */),
            LayerEntryKind.SymbolicLink => FileCalls.MakeLink(entry.Target, folder, name),
            LayerEntryKind.HardLink => Link(entry.Target, folder, name),
            LayerEntryKind.CharacterDevice => FileCalls.MakeNode(
                folder, name, FileCalls.CharacterDevice, entry.DeviceMajor, entry.DeviceMinor),
            LayerEntryKind.BlockDevice => FileCalls.MakeNode(
                folder, name, FileCalls.BlockDevice, entry.DeviceMajor, entry.DeviceMinor),
            _ => FileCalls.MakeNode(folder, name, FileCalls.NamedPipe, 0, 0),
        };
    }

    private int Link(string target, int folder, string name)
    {
        var (from, file) = Split(Clean(target));
        if (file.Length == 0) throw new InvalidDataException($"archive: {name} is a hard link to the root");
        using var parent = Handle(
            FileCalls.OpenInRoot(Root, from, FileCalls.PathOnly | FileCalls.IsFolder), target,
            "open the parent directory of");
        return FileCalls.MakeHardLink((int)parent.DangerousGetHandle(), file, folder, name);
    }

    // Set the owner first: chown clears setuid bits and capabilities.
    private void Describe(SafeFileHandle parent, string name, string path, LayerEntry entry)
    {
        // Needed even for 0:0, since a file inherits the group of a setgid directory.
        var folder = (int)parent.DangerousGetHandle();
        ChangeOwner(folder, name, path, entry.User, entry.Group);
        if (entry.Kind != LayerEntryKind.SymbolicLink)
        {
            // An unprivileged user could neither populate nor remove a directory that is read-only for its owner.
            var mode = _isRootless && entry.Kind == LayerEntryKind.Folder ? entry.Mode | 0x1c0 /* 0700 */ : entry.Mode;
            Check(FileCalls.ChangeMode(folder, name, mode), path, "change the mode of");
        }

        foreach (var (attribute, value) in entry.Attributes)
        {
            // Overlayfs interprets these, so an archive must not set them.
            if (attribute.Split('.') is ["trusted", ..] or ["user", "overlay", ..]) continue;
            var set = FileCalls.SetAttribute(folder, name, attribute, value);

            // Tolerate EPERM as containerd does: the kernel allows user.* attributes only on files and directories.
            var isTolerated = _isRootless || set == -FileCalls.ErrNotSupported
                || set == -ErrNotPermitted && attribute.StartsWith("user.", StringComparison.Ordinal)
                    && entry.Kind is not (LayerEntryKind.File or LayerEntryKind.Folder);
            if (!isTolerated) Check(set, path, $"set {attribute} on");
        }

        _ = FileCalls.ChangeTime(folder, name, entry.Seconds, entry.Nanoseconds);
    }

    private void ChangeOwner(int folder, string name, string path, long user, long group)
    {
        var result = FileCalls.ChangeOwner(folder, name, user, group);
        if (!_isRootless) Check(result, path, "change the owner of");
    }

    /// <summary>
    /// Converts a whiteout entry to overlayfs format: a 0:0 character device, or an opaque attribute for a whole
    /// directory.
    /// </summary>
    private void Hide(string folder, string name)
    {
        if (name == OpaqueName)
        {
            MakeOpaque(folder);
            return;
        }

        var hidden = name[WhiteoutPrefix.Length..];

        // Other names that start with .wh..wh. are aufs metadata.
        if (hidden.StartsWith(WhiteoutPrefix, StringComparison.Ordinal)) return;
        if (hidden is "" or "." or "..") throw new InvalidDataException($"archive: bad whiteout {folder}/{name}");
        var parent = Open(folder);
        var made = FileCalls.MakeNode((int)parent.DangerousGetHandle(), hidden, FileCalls.CharacterDevice, 0, 0);
        if (made != -FileCalls.ErrExists) Check(made, $"{folder}/{hidden}", "create a whiteout for");

        // This layer recreates the name. If it is a directory, make it opaque to hide the lower content.
        else if (IsFolder(parent, hidden)) MakeOpaque(folder.Length == 0 ? hidden : $"{folder}/{hidden}");
    }

    private void MakeOpaque(string folder)
    {
        var parent = Open(folder);
        var attribute = _isRootless ? "user.overlay.opaque" : "trusted.overlay.opaque";
        Check(FileCalls.SetAttribute((int)parent.DangerousGetHandle(), ".", attribute, "y"u8.ToArray()),
            folder, "set the opaque attribute on");
    }

    /// <summary>
    /// Opens a directory, creating missing parents. The last one is cached, since archives group entries by directory.
    /// </summary>
    private SafeFileHandle Open(string folder)
    {
        if (folder.Length == 0) return _root;
        if (folder == _openName) return _open!;
        var flags = FileCalls.PathOnly | FileCalls.IsFolder;
        var opened = FileCalls.OpenInRoot(Root, folder, flags);
        if (opened == -Native.ErrNoSuchFile)
        {
            var (above, name) = Split(folder);
            var parent = Open(above);
            Check(FileCalls.MakeFolder((int)parent.DangerousGetHandle(), name, 0x1ed /* 0755 */), folder, "create");
            _undescribed.Add(folder);
            opened = FileCalls.OpenInRoot(Root, folder, flags);
        }

        var handle = Handle(opened, folder, "open");
        _open?.Dispose();
        (_openName, _open) = (folder, handle);
        return handle;
    }

    private static bool IsFolder(SafeFileHandle parent, string name)
    {
        var opened = FileCalls.OpenAt((int)parent.DangerousGetHandle(), name,
            FileCalls.PathOnly | FileCalls.IsFolder | FileCalls.NoFollow);
        if (opened < 0) return false;
        _ = Native.Close(opened);
        return true;
    }

    /// <summary>
    /// Removes <c>.</c>, <c>..</c> and empty components. As in the kernel, <c>..</c> at the root is the root.
    /// </summary>
    private static string Clean(string path)
    {
        var parts = new List<string>();
        foreach (var part in path.Split('/'))
        {
            if (part == "..") parts.RemoveRange(Math.Max(0, parts.Count - 1), Math.Min(1, parts.Count));
            else if (part is not ("" or ".")) parts.Add(part);
        }

        return string.Join('/', parts);
    }

    private static (string Folder, string Name) Split(string path)
    {
        var slash = path.LastIndexOf('/');
        return slash < 0 ? ("", path) : (path[..slash], path[(slash + 1)..]);
    }

    private static SafeFileHandle Handle(int result, string path, string doing)
    {
        Check(result, path, doing);
        return new(result, ownsHandle: true);
    }

    private static void Check(int result, string path, string doing)
    {
        if (result < 0) throw new IOException($"{doing} {path}: {FileCalls.ErrorText(result)}");
    }
}
