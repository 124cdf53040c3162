using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Agent.Linux;
using ControlPlane.Images.Layers;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>
/// Writes a directory as a tar archive while containers may be changing it. Each entry is opened once, relative to its
/// parent and without following a symlink, and everything about it is read from that descriptor.
/// </summary>
internal sealed class VolumeArchiver
{
    // Each level holds two descriptors. The path must stay below PATH_MAX.
    private const int DepthMax = 256, PathBytesMax = 4_000, AttributeBytesMax = 256 << 10;
    private const int BlockBytes = 4096;

    // What the reader accepts, less the empty segment that ends a map.
    private const int SegmentsMax = SparseMap.SegmentsMax - 1;

    private readonly byte[] _buffer = new byte[32 * BlockBytes];
    private readonly Dictionary<FileStatus, string> _hardLinks = [];
    private readonly Stream _archive;
    private readonly PaxWriter _headers;
    private readonly IncrementalHash _digest;
    private readonly Action<int> _onRead;
    private readonly MissedFiles? _missed;
    private readonly string? _staging;

    private VolumeArchiver(
        Stream archive, IncrementalHash digest, Action<int> onRead, MissedFiles? missed, string? staging)
    {
        _staging = staging;
        _archive = archive;
        _headers = new(archive);
        _digest = digest;
        _onRead = onRead;
        _missed = missed;
    }

    /// <summary>Skips sockets, devices and other mounts.</summary>
    /// <param name="onRead">Called with each increment of the progress, and may throw to cancel.</param>
    /// <param name="root">Lends its owner, mode and attributes to the top directory, which will replace it.</param>
    /// <param name="missed">Receives what changed in a way that the archive does not reflect.</param>
    /// <param name="staging">With <paramref name="missed"/>, a directory for snapshots of SQLite databases.</param>
    /// <returns>A digest of the names, types, links and contents, which is the same on any file system.</returns>
    public static string Write(string directory, Stream archive, Action<int> onRead, string? root = null,
        MissedFiles? missed = null, string? staging = null)
    {
        using var digest = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var archiver = new VolumeArchiver(archive, digest, onRead, missed, staging);
        using var content = Own(FileSyscalls.Open(directory, FileSyscalls.PathOnly), ".");
        var top = (int)content.DangerousGetHandle();
        using var initial = missed is null ? null
            : InitialDirectory.Read(top, DepthMax, missed.Budget, () => onRead(0));
        archiver.Add(FileSyscalls.Open(root ?? directory, FileSyscalls.PathOnly), ".", depth: 0);
        archiver.AddEntries(top, ".", depth: 0, initial);
        missed?.AddMoved(top, DepthMax, () => onRead(0));
        archiver._headers.Finish();
        return Convert.ToHexStringLower(digest.GetHashAndReset());
    }

    /// <summary>Writes entries of open directories, each under the given path, without a top directory.</summary>
    public static void WriteEntries(
        IEnumerable<(int Parent, string Name, string Path)> entries, Stream archive, Action<int> onRead)
    {
        using var digest = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var archiver = new VolumeArchiver(archive, digest, onRead, missed: null, staging: null);
        foreach (var (parent, name, path) in entries)
        {
            var entry = FileSyscalls.OpenAt(parent, name, FileSyscalls.PathOnly | FileSyscalls.NoFollow);
            if (entry != -Native.ErrNoSuchFile) archiver.Add(entry, path, depth: 1);
        }

        archiver._headers.Finish();
    }

    /// <summary>Opens a directory of a volume, without following a symlink or entering another mount.</summary>
    public static SafeFileHandle OpenBelow(string volume, string subPath)
    {
        var directory = Own(FileSyscalls.Open(volume, FileSyscalls.DirectoryOnly), volume);
        foreach (var name in FileSyscalls.NameOf(subPath).Split('/').Where(name => name is not ("" or ".")))
        {
            using var parent = directory;
            var descriptor = name == ".." || name.Contains('\0') ? -1 : FileSyscalls.OpenAt(
                (int)parent.DangerousGetHandle(), name, FileSyscalls.DirectoryOnly | FileSyscalls.NoFollow);
            directory = new(Math.Max(-1, descriptor), ownsHandle: true);
            if (descriptor >= 0 && FileSyscalls.StatusOf(descriptor, "") is { IsMountPoint: false }) continue;
            directory.Dispose();
            throw new IOException($"\"{subPath}\" is not a directory below the volume's root; create it in the hook");
        }

        return directory;
    }

    public static void RequireShortPath(string path, int depth)
    {
        if (depth <= DepthMax && path.Length <= PathBytesMax) return;
        throw new IOException($"{path[..100]}… exceeds {DepthMax} levels or {PathBytesMax} bytes; shorten it");
    }

    /// <summary>Returns the header of an empty file with an inode's owner, mode and time.</summary>
    public static LayerEntry HeaderOf(int descriptor, string path, FileStatus status)
    {
        var (user, group, mode) = FileSyscalls.OwnerOf(descriptor) ?? throw Unreadable(path);
        return new LayerEntry(LayerEntryKind.File, path)
        {
            Mode = mode & 0xfff,
            User = user,
            Group = group,
            Seconds = status.Modified.Seconds,
            Nanoseconds = status.Modified.Nanoseconds,
        };
    }

    public static LayerEntry WithHoles(LayerEntry entry, List<SparseSegment> segments)
    {
        var isSparse = segments.Sum(segment => segment.Length) < entry.SizeBytes;
        return isSparse ? entry with { Segments = [.. segments, new(entry.SizeBytes, 0)] } : entry;
    }

    public static IOException Unreadable(string path) =>
        new($"cannot read the status of {path}; check the node's disk");

    /// <param name="copy">Has the content of a regular file, if that is not to be read from the descriptor.</param>
    /// <param name="parent">The initial state of the entry's directory.</param>
    private void Add(
        int descriptor, string path, int depth, SafeFileHandle? copy = null, InitialDirectory? parent = null)
    {
        using var owned = Own(descriptor, path);
        _onRead(0);
        RequireShortPath(path, depth);
        var status = FileSyscalls.StatusOf(descriptor, "") ?? throw Unreadable(path);
        if (status.IsMountPoint && depth > 0) return;
        _missed?.OnArchived(status);
        var entry = HeaderOf(descriptor, path, status);

        // Includes the size and time, because the inode of a deleted file can be reused during the walk.
        var identity = status with { AllocatedBytes = 0 };
        switch (status.Type)
        {
            case FileStatus.SymlinkType:
                Begin(entry with { Kind = LayerEntryKind.SymbolicLink, Target = OpenFiles.TargetOf(descriptor) });
                break;
            case FileSyscalls.NamedPipe:
                Begin(entry with { Kind = LayerEntryKind.NamedPipe });
                break;
            case FileStatus.RegularType when status.LinkCount > 1 && !_hardLinks.TryAdd(identity, path):
                Begin(entry with { Kind = LayerEntryKind.HardLink, Target = _hardLinks[identity] });
                break;
            case FileStatus.RegularType:
                var sizeBytes = copy is null ? status.SizeBytes : RandomAccess.GetLength(copy);
                AddFile(descriptor, entry with { SizeBytes = sizeBytes }, status, copy);
                break;
            case FileStatus.DirectoryType:
                using (var initial = parent?.DetachChild(Path.GetFileName(path), status.Inode))
                {
                    AddDirectory(descriptor, entry with { Kind = LayerEntryKind.Directory }, depth, initial);
                }

                break;
        }
    }

    private void AddDirectory(int descriptor, LayerEntry entry, int depth, InitialDirectory? initial)
    {
        using var directory = Reopen(descriptor, ref entry, _buffer);
        Begin(entry);
        if (depth > 0) AddEntries(descriptor, entry.Name, depth, initial);
    }

    private void AddEntries(int descriptor, string path, int depth, InitialDirectory? initial)
    {
        var pending = new SortedSet<string>(RecursiveDelete.NamesIn(descriptor), StringComparer.Ordinal);
        if (initial?.HasLostUnpinned(pending) == true) _missed!.OnVanished($"a file in {path}");
        pending.UnionWith(initial?.PinnedNames ?? []);
        using var databases = _staging is null || _missed is null ? null
            : new DirectoryDatabases(descriptor, path, _staging, _missed, () => _onRead(0));
        while (pending.Min is { } name)
        {
            pending.Remove(name);
            pending.UnionWith(databases?.Stage(name) ?? []);
            if (databases is not null && databases.TryDetach(name, out var staged))
            {
                using (staged) AddStaged(descriptor, name, staged, $"{path}/{name}", depth + 1);
            }
            else
            {
                var inner = FileSyscalls.OpenAt(descriptor, name, FileSyscalls.PathOnly | FileSyscalls.NoFollow);
                if (inner != -Native.ErrNoSuchFile) Add(inner, $"{path}/{name}", depth + 1, parent: initial);
                else if (initial is not null) AddVanished(initial, name, $"{path}/{name}", depth + 1);
            }

            initial?.Unpin(name);
        }

        databases?.Finish();
    }

    // An entry that was both created and deleted since the start is not missed.
    private void AddVanished(InitialDirectory parent, string name, string path, int depth)
    {
        if (parent.DescriptorOf(name) is not { } pinned)
        {
            if (parent.HadUnpinned(name)) _missed!.OnVanished(path);
            return;
        }

        // An entry that has moved would be in the archive twice.
        var status = FileSyscalls.StatusOf(pinned, "");
        if (status?.LinkCount != 0) _missed!.OnVanished(path, status?.Inode ?? 0);
        else Add(FileSyscalls.Open($"/proc/self/fd/{pinned}", FileSyscalls.PathOnly), path, depth, parent: parent);
    }

    private void AddStaged(int parent, string name, StagedFile? staged, string path, int depth)
    {
        if (staged is not null)
        {
            var original = $"/proc/self/fd/{staged.Original.DangerousGetHandle()}";
            Add(FileSyscalls.Open(original, FileSyscalls.PathOnly), path, depth, staged.Copy);
            return;
        }

        // A regular file of that name is a later journal. Anything else only shares the name.
        var other = FileSyscalls.OpenAt(parent, name, FileSyscalls.PathOnly | FileSyscalls.NoFollow);
        if (other < 0) return;
        if (FileSyscalls.StatusOf(other, "") is { Type: FileStatus.RegularType }) _ = Native.Close(other);
        else Add(other, path, depth);
    }

    private void AddFile(int descriptor, LayerEntry entry, FileStatus before, SafeFileHandle? copy)
    {
        using var original = Reopen(descriptor, ref entry, _buffer);
        var file = copy ?? original;
        var segments = SegmentsOf(file, entry);
        Begin(WithHoles(entry, segments));
        using var second = _missed is null || copy is not null ? null : _digest.Clone();
        Read(file, segments, _digest, _archive, _onRead, _buffer);
        if (second is null || FileSyscalls.StatusOf(descriptor, "") is not { } after) return;
        if ((after.SizeBytes, after.Modified) == (before.SizeBytes, before.Modified)) return;
        if (after.SizeBytes < before.SizeBytes)
        {
            _missed!.Add(entry.Name, "shrank");
            return;
        }

        // If the same bytes are read again, the file was only appended to, and the archive has an earlier state.
        Read(file, SegmentsOf(file, entry), second, Stream.Null, _ => _onRead(0), _buffer);
        if (!second.GetCurrentHash().SequenceEqual(_digest.GetCurrentHash())) _missed!.Add(entry.Name, "changed");
    }

    public static void Read(SafeFileHandle file, List<SparseSegment> segments, IncrementalHash digest, Stream output,
        Action<int> onRead, byte[] buffer)
    {
        foreach (var (start, length) in segments)
        {
            for (var offset = start; offset < start + length; offset += buffer.Length)
            {
                var chunk = buffer.AsSpan(0, (int)Math.Min(buffer.Length, start + length - offset));

                // The header has promised the size, so pad a file that has shrunk since, as tar does.
                OpenFiles.ReadPadded(file, chunk, offset);
                Hash(digest, chunk, offset);
                output.Write(chunk);
                onRead(chunk.Length);
            }
        }
    }

    // Aligned to blocks. The segments of a very fragmented file include its smallest holes, as zeros.
    public static List<SparseSegment> SegmentsOf(SafeFileHandle file, LayerEntry entry)
    {
        var descriptor = (int)file.DangerousGetHandle();
        var sizeBytes = entry.SizeBytes;
        var segments = new List<SparseSegment>();
        var dataBytes = 0L;
        for (var offset = 0L; offset < sizeBytes && OpenFiles.NextData(descriptor, offset) is var (start, end);)
        {
            if (start >= sizeBytes) break;
            start &= -BlockBytes;
            offset = Math.Min(sizeBytes, (end + BlockBytes - 1) & -BlockBytes);
            segments.Add(new(start, offset - start));
            dataBytes += offset - start;
            if (segments.Count == 2 * SegmentsMax) segments = Coalesce(segments);
        }

        // The work must follow the data, and not the size of the holes.
        segments = Coalesce(segments);
        return segments.Sum(segment => segment.Length) <= 2 * dataBytes ? segments : throw new IOException(
            $"{entry.Name} has more than {SegmentsMax} extents with large holes between them; compact the file");
    }

    private static List<SparseSegment> Coalesce(List<SparseSegment> segments)
    {
        if (segments.Count <= SegmentsMax) return segments;
        var cuts = Enumerable.Range(1, segments.Count - 1).OrderByDescending(i => segments[i].Offset - EndOf(i - 1))
            .Take(SegmentsMax - 1).Append(0).Append(segments.Count).Order().ToList();
        return [.. cuts.Zip(cuts.Skip(1),
            (first, next) => new SparseSegment(segments[first].Offset, EndOf(next - 1) - segments[first].Offset))];

        long EndOf(int index) => segments[index].Offset + segments[index].Length;
    }

    // Leaves out blocks of zeros, so that the digest does not depend on where a file system has holes.
    private static void Hash(IncrementalHash digest, ReadOnlySpan<byte> chunk, long offset)
    {
        Span<byte> position = stackalloc byte[sizeof(long)];
        for (var at = 0; at < chunk.Length; at += BlockBytes)
        {
            var block = chunk[at..Math.Min(chunk.Length, at + BlockBytes)];
            if (!block.ContainsAnyExcept((byte)0)) continue;
            BinaryPrimitives.WriteInt64LittleEndian(position, offset + at);
            digest.AppendData(position);
            digest.AppendData(block);
        }
    }

    private void Begin(LayerEntry entry)
    {
        _headers.Begin(entry);
        _digest.AppendData(
            Encoding.Latin1.GetBytes($"{entry.Name}\0{(int)entry.Kind}\0{entry.Target}\0{entry.SizeBytes}\0"));
    }

    // Opens the same inode for reading, and adds its attributes. Security labels belong to the node.
    public static SafeFileHandle Reopen(int descriptor, ref LayerEntry entry, byte[] buffer)
    {
        var file = Own(FileSyscalls.Open($"/proc/self/fd/{descriptor}", Native.OpenReadOnly), entry.Name);
        var attributes = new List<KeyValuePair<string, byte[]>>();
        var sizeBytes = 0;
        foreach (var attribute in OpenFiles.AttributesOf((int)file.DangerousGetHandle(), buffer))
        {
            if (attribute.Key.Split('.') is ["user" or "system", ..] or [_, "capability"]) attributes.Add(attribute);
            if ((sizeBytes += attribute.Key.Length + attribute.Value.Length) <= AttributeBytesMax) continue;
            file.Dispose();
            throw new IOException($"the attributes of {entry.Name} exceed {AttributeBytesMax} bytes; remove some");
        }

        entry = entry with { Attributes = attributes };
        return file;
    }

    public static SafeFileHandle Own(int descriptor, string path) => descriptor >= 0
        ? new(descriptor, ownsHandle: true)
        : throw new IOException($"open {path}: {FileSyscalls.ErrorMessage(descriptor)}");
}
