using System.Text;
using ControlPlane.Agent.Linux;
using ControlPlane.Images.Layers;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Images.Layers;

/// <summary>
/// Unpacks one layer into an empty directory, in overlayfs format. Paths are resolved with <c>RESOLVE_IN_ROOT</c>, so
/// no archive entry can escape the directory.
/// </summary>
internal sealed class LayerWriter : IDisposable
{
    /// <summary>
    /// In the archive of a volume, the entry that lists paths to delete, each followed by NUL. The names of the
    /// volume's own files start with "./".
    /// </summary>
    public const string DeletedList = ".controlplane-deleted";

    private const string WhiteoutPrefix = ".wh.";
    private const string OpaqueName = ".wh..wh..opq";
    private const int ErrNotPermitted = 1, BlockBytes = 4096;

    private readonly SafeFileHandle _root;
    private readonly byte[] _buffer = new byte[1 << 17];
    private readonly HashSet<string> _implicitDirectories = new(StringComparer.Ordinal);
    private readonly bool _isRootless;
    private long _writtenBytes;
    private string? _openName;
    private SafeFileHandle? _open;

    /// <param name="directory">Created if it does not exist.</param>
    /// <param name="isRootless">
    /// Defaults to <see cref="LayerPrivileges.IsRootless"/>. If true, owners and attributes that cannot be set are
    /// skipped, and devices become empty files.
    /// </param>
    public LayerWriter(string directory, bool? isRootless = null)
    {
        _isRootless = isRootless ?? LayerPrivileges.IsRootless;
        Directory.CreateDirectory(directory);
        _root = Handle(
            FileSyscalls.Open(directory, FileSyscalls.PathOnly | FileSyscalls.DirectoryOnly), directory, "open");
    }

    /// <summary>
    /// Parent directories that have no entry in the archive. They inherit their owner and mode from a lower layer.
    /// </summary>
    public IReadOnlyCollection<string> ImplicitDirectories => _implicitDirectories;

    /// <summary>Whether the archive is that of a volume, which has neither whiteouts nor devices.</summary>
    public bool IsVolume { get; init; }

    /// <summary>The most content that a volume's files may have, excluding holes. Null for no limit.</summary>
    public long? CapacityBytes { get; init; }

    /// <summary>Whether the archive has had a <see cref="DeletedList"/>.</summary>
    public bool IsAmended { get; private set; }

    public bool IsOverCapacity => _writtenBytes > CapacityBytes;

    /// <summary>The first owner or attribute that was skipped, as a phrase that follows "cannot", or null.</summary>
    public string? FirstLoss { get; private set; }

    /// <exception cref="InvalidDataException">The archive is corrupt.</exception>
    /// <exception cref="IOException">A system call failed.</exception>
    public void Write(LayerReader archive)
    {
        var directories = new Stack<LayerEntry>();
        while (archive.Next() is { } entry)
        {
            if (IsVolume && entry.Name == DeletedList)
            {
                DeleteListed(archive);
                continue;
            }

            var path = Clean(entry.Name);
            var (directory, name) = Split(path);
            if (IsVolume && entry.Kind == LayerEntryKind.Directory)
            {
                // Its attributes come last, or its entries would inherit a default ACL that they did not have.
                if (name.Length > 0) Extract(archive, entry with { Attributes = [] }, path, directory, name);
                directories.Push(entry);
                continue;
            }

            if (name.Length == 0)
            {
                // The root itself: "./".
                ApplyMetadata(_root, ".", path, entry);
                continue;
            }

            if (IsVolume && entry.Kind is LayerEntryKind.CharacterDevice or LayerEntryKind.BlockDevice) continue;
            if (!IsVolume && name.StartsWith(WhiteoutPrefix, StringComparison.Ordinal))
            {
                WriteWhiteout(directory, name);
                continue;
            }

            Extract(archive, entry, path, directory, name);
            if (entry.Kind == LayerEntryKind.Directory) directories.Push(entry);
        }

        // Set directory mtimes last, since creating entries in a directory changes them.
        var finished = new HashSet<string>();
        while (directories.TryPop(out var entry))
        {
            if (IsVolume && !finished.Add(entry.Name)) continue;
            using var directory = OpenDirectory(Clean(entry.Name));
            if (directory is null) continue;
            if (IsVolume) ApplyMetadata(directory, ".", entry.Name, entry);
            _ = FileSyscalls.ChangeTime((int)directory.DangerousGetHandle(), ".", entry.Seconds, entry.Nanoseconds);
        }
    }

    /// <summary>Gives an implicit directory the owner and mode that it has in a lower layer.</summary>
    public void SetOwnerAndMode(string directory, long user, long group, int mode)
    {
        // A later entry may have replaced the directory.
        using var opened = OpenDirectory(directory);
        if (opened is null) return;
        ChangeOwner((int)opened.DangerousGetHandle(), ".", directory, user, group);
        Check(FileSyscalls.ChangeMode((int)opened.DangerousGetHandle(), ".", mode), directory, "change the mode of");
    }

    public void Dispose()
    {
        _open?.Dispose();
        _root.Dispose();
    }

    /// <summary>Opens a directory by its path in the archive, without letting a symlink escape the root.</summary>
    private SafeFileHandle? OpenDirectory(string path)
    {
        var opened = FileSyscalls.OpenInRoot(
            Root, path, FileSyscalls.PathOnly | FileSyscalls.DirectoryOnly | FileSyscalls.NoFollow);
        return opened < 0 ? null : new(opened, ownsHandle: true);
    }

    private int Root => (int)_root.DangerousGetHandle();

    private void Extract(LayerReader archive, LayerEntry entry, string path, string directory, string name)
    {
        if (_isRootless && entry.Kind is LayerEntryKind.CharacterDevice or LayerEntryKind.BlockDevice)
        {
            entry = entry with { Kind = LayerEntryKind.File };
        }

        var parent = Open(directory);
        var created = Create(parent, name, entry);
        if (created == -FileSyscalls.ErrExists)
        {
            if (entry.Kind == LayerEntryKind.Directory && IsDirectory(parent, name)) created = 0;
            else
            {
                // The last entry with a name wins. The cached open directory may be among those deleted.
                Delete(parent, name);
                parent = Open(directory);
                created = Create(parent, name, entry);
            }
        }

        Check(created, path, "unpack");
        _implicitDirectories.Remove(path);
        if (entry.Kind == LayerEntryKind.File)
        {
            using var file = new SafeFileHandle(created, ownsHandle: true);
            foreach (var segment in entry.Segments ?? [new(0, entry.SizeBytes)])
            {
                Copy(archive, file, segment, isSparse: entry.Segments is not null);
            }

            if (entry.Segments is not null) RandomAccess.SetLength(file, entry.SizeBytes);
        }

        // A hard link shares the metadata of its target.
        if (entry.Kind != LayerEntryKind.HardLink) ApplyMetadata(parent, name, path, entry);
    }

    private void DeleteListed(LayerReader archive)
    {
        const int pathBytesMax = 4096;
        IsAmended = true;
        var rest = "";
        for (int count; (count = archive.Read(_buffer)) > 0;)
        {
            var paths = (rest + Encoding.Latin1.GetString(_buffer, 0, count)).Split('\0');
            rest = paths[^1];
            if (rest.Length > pathBytesMax) throw new InvalidDataException($"archive: {DeletedList} is corrupt");
            foreach (var (directory, name) in paths[..^1].Select(path => Split(Clean(path))))
            {
                using var parent = name.Length == 0 ? null : OpenDirectory(directory);
                if (parent is not null) Delete(parent, name);
            }
        }
    }

    private void Delete(SafeFileHandle parent, string name)
    {
        var descriptor = (int)parent.DangerousGetHandle();
        if (CapacityBytes is not null) _writtenBytes = Math.Max(0, _writtenBytes - DiskUsage.Of(descriptor, name));
        RecursiveDelete.Delete(descriptor, name);
        _openName = null;
    }

    private void Copy(LayerReader archive, SafeFileHandle file, SparseSegment segment, bool isSparse)
    {
        var at = segment.Offset;
        var end = segment.Offset + segment.Length;
        for (int count; (count = archive.Read(_buffer.AsSpan(0, (int)Math.Min(_buffer.Length, end - at)))) > 0;)
        {
            if (isSparse) WriteSparse(file, _buffer.AsSpan(0, count), at);
            else WriteData(file, _buffer.AsSpan(0, count), at);
            at += count;
        }
    }

    // Skips blocks of zeros, because the map of a very fragmented file cannot list all its holes.
    private void WriteSparse(SafeFileHandle file, ReadOnlySpan<byte> data, long offset)
    {
        var pending = 0;
        for (int start = 0, end; start < data.Length; start = end)
        {
            end = Math.Min(data.Length, start + BlockBytes - (int)((offset + start) % BlockBytes));
            if (data[start..end].ContainsAnyExcept((byte)0)) continue;
            WriteData(file, data[pending..start], offset + pending);
            pending = end;
        }

        WriteData(file, data[pending..], offset + pending);
    }

    private void WriteData(SafeFileHandle file, ReadOnlySpan<byte> data, long offset)
    {
        if ((_writtenBytes += data.Length) > CapacityBytes)
        {
            throw new IOException($"the data exceeds the claim's {CapacityBytes} bytes; expand it, or raise --size");
        }

        RandomAccess.Write(file, data, offset);
    }

    private int Create(SafeFileHandle parent, string name, LayerEntry entry)
    {
        var directory = (int)parent.DangerousGetHandle();
        return entry.Kind switch
        {
            LayerEntryKind.File => FileSyscalls.OpenAt(directory, name,
                Native.OpenWriteOnly | FileSyscalls.Create | FileSyscalls.Exclusive | FileSyscalls.NoFollow,
                0x180 /* 0600 */),
            LayerEntryKind.Directory => FileSyscalls.MakeDirectory(directory, name, 0x1c0 /* 0700 */),
            LayerEntryKind.SymbolicLink => FileSyscalls.MakeSymlink(entry.Target, directory, name),
            LayerEntryKind.HardLink => Link(entry.Target, directory, name),
            LayerEntryKind.CharacterDevice => FileSyscalls.MakeNode(
                directory, name, FileSyscalls.CharacterDevice, entry.DeviceMajor, entry.DeviceMinor),
            LayerEntryKind.BlockDevice => FileSyscalls.MakeNode(
                directory, name, FileSyscalls.BlockDevice, entry.DeviceMajor, entry.DeviceMinor),
            _ => FileSyscalls.MakeNode(directory, name, FileSyscalls.NamedPipe, 0, 0),
        };
    }

    private int Link(string target, int directory, string name)
    {
        var (from, file) = Split(Clean(target));
        if (file.Length == 0) throw new InvalidDataException($"archive: {name} is a hard link to the root");
        using var parent = Handle(
            FileSyscalls.OpenInRoot(Root, from, FileSyscalls.PathOnly | FileSyscalls.DirectoryOnly), target,
            "open the parent directory of");
        return FileSyscalls.MakeHardLink((int)parent.DangerousGetHandle(), file, directory, name);
    }

    // Set the owner first: chown clears setuid bits and capabilities.
    private void ApplyMetadata(SafeFileHandle parent, string name, string path, LayerEntry entry)
    {
        // Needed even for 0:0, since a file inherits the group of a setgid directory.
        var directory = (int)parent.DangerousGetHandle();
        ChangeOwner(directory, name, path, entry.User, entry.Group);
        if (entry.Kind != LayerEntryKind.SymbolicLink)
        {
            // An unprivileged user could neither populate nor remove a directory that is read-only for its owner.
            var isExact = !_isRootless || (IsVolume && Environment.IsPrivilegedProcess);
            var mode = !isExact && entry.Kind == LayerEntryKind.Directory ? entry.Mode | 0x1c0 : entry.Mode;
            Check(FileSyscalls.ChangeMode(directory, name, mode), path, "change the mode of");
        }

        foreach (var (stored, value) in entry.Attributes)
        {
            // The archives of images come from Go, which does not escape names.
            var attribute = IsVolume ? PaxWriter.UnescapeAttribute(stored) : stored;

            // Overlayfs interprets these, so a layer must not set them.
            if ((attribute.Split('.'), IsVolume) is (["trusted", ..], _) or (["user", "overlay", ..], false)) continue;
            var set = FileSyscalls.SetAttribute(directory, name, attribute, value);

            // Tolerate EPERM as containerd does: the kernel allows user.* attributes only on files and directories.
            var isTolerated = _isRootless || set == -FileSyscalls.ErrNotSupported
                || set == -ErrNotPermitted && attribute.StartsWith("user.", StringComparison.Ordinal)
                    && entry.Kind is not (LayerEntryKind.File or LayerEntryKind.Directory);
            if (!isTolerated) Check(set, path, $"set {attribute} on");
            if (set < 0) FirstLoss ??= $"set {attribute} on ./{Clean(path)}";
        }

        _ = FileSyscalls.ChangeTime(directory, name, entry.Seconds, entry.Nanoseconds);
    }

    private void ChangeOwner(int directory, string name, string path, long user, long group)
    {
        var result = FileSyscalls.ChangeOwner(directory, name, user, group);
        if (!_isRootless) Check(result, path, "change the owner of");
        if (result < 0) FirstLoss ??= $"set the owner {user}:{group} on ./{Clean(path)}";
    }

    /// <summary>
    /// Converts a whiteout entry to overlayfs format: a 0:0 character device, or an opaque attribute for a whole
    /// directory.
    /// </summary>
    private void WriteWhiteout(string directory, string name)
    {
        if (name == OpaqueName)
        {
            MakeOpaque(directory);
            return;
        }

        var hidden = name[WhiteoutPrefix.Length..];

        // Other names that start with .wh..wh. are aufs metadata.
        if (hidden.StartsWith(WhiteoutPrefix, StringComparison.Ordinal)) return;
        if (hidden is "" or "." or "..") throw new InvalidDataException($"archive: bad whiteout {directory}/{name}");
        var parent = Open(directory);
        var created = FileSyscalls.MakeNode(
            (int)parent.DangerousGetHandle(), hidden, FileSyscalls.CharacterDevice, 0, 0);
        if (created != -FileSyscalls.ErrExists) Check(created, $"{directory}/{hidden}", "create a whiteout for");

        // This layer recreates the name. If it is a directory, make it opaque to hide the lower content.
        else if (IsDirectory(parent, hidden)) MakeOpaque(directory.Length == 0 ? hidden : $"{directory}/{hidden}");
    }

    private void MakeOpaque(string directory)
    {
        var parent = Open(directory);
        var attribute = _isRootless ? "user.overlay.opaque" : "trusted.overlay.opaque";
        Check(FileSyscalls.SetAttribute((int)parent.DangerousGetHandle(), ".", attribute, "y"u8.ToArray()),
            directory, "set the opaque attribute on");
    }

    /// <summary>
    /// Opens a directory, creating missing parents. The last one is cached, since archives group entries by directory.
    /// </summary>
    private SafeFileHandle Open(string directory)
    {
        if (directory.Length == 0) return _root;
        if (directory == _openName) return _open!;
        var flags = FileSyscalls.PathOnly | FileSyscalls.DirectoryOnly;
        var opened = FileSyscalls.OpenInRoot(Root, directory, flags);
        if (opened == -Native.ErrNoSuchFile)
        {
            var (above, name) = Split(directory);
            var parent = Open(above);
            Check(FileSyscalls.MakeDirectory((int)parent.DangerousGetHandle(), name, 0x1ed /* 0755 */),
                directory, "create");
            _implicitDirectories.Add(directory);
            opened = FileSyscalls.OpenInRoot(Root, directory, flags);
        }

        var handle = Handle(opened, directory, "open");
        _open?.Dispose();
        _openName = directory;
        _open = handle;
        return handle;
    }

    private static bool IsDirectory(SafeFileHandle parent, string name)
    {
        var opened = FileSyscalls.OpenAt((int)parent.DangerousGetHandle(), name,
            FileSyscalls.PathOnly | FileSyscalls.DirectoryOnly | FileSyscalls.NoFollow);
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

    private static (string Directory, string Name) Split(string path)
    {
        var slash = path.LastIndexOf('/');
        return slash < 0 ? ("", path) : (path[..slash], path[(slash + 1)..]);
    }

    private static SafeFileHandle Handle(int result, string path, string operation)
    {
        Check(result, path, operation);
        return new(result, ownsHandle: true);
    }

    private static void Check(int result, string path, string operation)
    {
        if (result < 0) throw new IOException($"{operation} {path}: {FileSyscalls.ErrorMessage(result)}");
    }
}
