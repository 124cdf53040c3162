using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Agent.Images.Layers;
using ControlPlane.Agent.Linux;
using ControlPlane.Images.Layers;
using Microsoft.Win32.SafeHandles;

namespace ControlPlane.Agent.Transfers;

/// <summary>
/// A tar archive in which a later entry replaces an earlier one, and a list names the paths that were deleted since
/// they were written. It remembers the version of each.
/// </summary>
/// <param name="onRead">See <see cref="VolumeArchiver.Write"/>.</param>
internal sealed class AmendableArchive(Stream output, Action<int> onRead)
{
    private readonly PaxWriter _headers = new(output);
    private readonly byte[] _buffer = new byte[128 << 10];
    private readonly Dictionary<string, Written> _byPath = [];
    private readonly Dictionary<EntryVersion, (string Path, UInt128 ContentHash)> _linkTargets = [];

    /// <summary>Depends only on the resulting names, types, symlinks and contents, and not on their order.</summary>
    public string Digest => $"{_byPath.Values.Aggregate(UInt128.Zero, (sum, written) => sum + written.Hash):x32}";

    /// <summary>Returns whether the archive is known to have this state of the entry.</summary>
    public bool Has(VolumeEntry entry) => _byPath.TryGetValue(entry.Path, out var written)
        && written.IsSettled && written.Version == entry.Version;

    /// <param name="isSettled">Whether any change since <paramref name="version"/> gives another version.</param>
    /// <param name="hasLinks">Whether the inode has other names.</param>
    public void Add(LayerEntry header, SafeFileHandle? content, EntryVersion version, bool isSettled, bool hasLinks)
    {
        var path = header.Name;
        if (_byPath.TryGetValue(path, out var earlier))
        {
            if (_linkTargets.GetValueOrDefault(earlier.Version).Path == path) _linkTargets.Remove(earlier.Version);
            var wasDirectory = earlier.Version.Type == FileStatus.DirectoryType;
            if (wasDirectory && header.Kind != LayerEntryKind.Directory)
            {
                Forget([.. _byPath.Keys.Where(other => other.StartsWith($"{path}/", StringComparison.Ordinal))]);
            }
        }

        var contentHash = UInt128.Zero;
        if (content is null)
        {
            _headers.Begin(header);
        }
        else if (hasLinks && isSettled && _linkTargets.TryGetValue(version, out var target))
        {
            _headers.Begin(header with { Kind = LayerEntryKind.HardLink, Target = target.Path, SizeBytes = 0 });
            contentHash = target.ContentHash;
        }
        else
        {
            using var digest = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
            var segments = VolumeArchiver.SegmentsOf(content, header);
            _headers.Begin(VolumeArchiver.WithHoles(header, segments));
            VolumeArchiver.Read(content, segments, digest, output, onRead, _buffer);
            contentHash = BinaryPrimitives.ReadUInt128LittleEndian(digest.GetHashAndReset());
            if (hasLinks && isSettled) _linkTargets[version] = (path, contentHash);
        }

        var identity = $"{path}\0{(int)header.Kind}\0{header.Target}\0{header.SizeBytes}\0{contentHash}";
        var hash = BinaryPrimitives.ReadUInt128LittleEndian(SHA256.HashData(Encoding.Latin1.GetBytes(identity)));
        _byPath[path] = new Written(version, isSettled, hash, contentHash);
    }

    /// <summary>Reads as much of a file as its header says, and sends nothing.</summary>
    public UInt128 HashOf(LayerEntry header, SafeFileHandle content)
    {
        using var digest = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var segments = VolumeArchiver.SegmentsOf(content, header);
        VolumeArchiver.Read(content, segments, digest, Stream.Null, _ => onRead(0), _buffer);
        return BinaryPrimitives.ReadUInt128LittleEndian(digest.GetHashAndReset());
    }

    /// <summary>Returns whether a file still starts with the bytes that were added under this header.</summary>
    public bool HasStartOf(LayerEntry header, SafeFileHandle content) =>
        HashOf(header, content) == _byPath[header.Name].ContentHash
        && RandomAccess.GetLength(content) >= header.SizeBytes;

    /// <summary>Writes the list of deleted paths. Call it once.</summary>
    /// <param name="isDirectoryByPath">The paths that remain.</param>
    public void DeleteOthers(Dictionary<string, bool> isDirectoryByPath)
    {
        var deleted = _byPath.Keys.Where(path => !isDirectoryByPath.ContainsKey(path)).ToList();
        Forget(deleted);

        // Only those whose parent remains a directory, so that `rm -rf` follows no symlink.
        var topmost = deleted.Where(path => isDirectoryByPath.GetValueOrDefault(path[..path.LastIndexOf('/')]));
        var list = Encoding.Latin1.GetBytes(string.Concat(topmost.Select(path => $"{path}\0")));
        _headers.Begin(new LayerEntry(LayerEntryKind.File, LayerWriter.DeletedList)
        {
            Mode = (int)AtomicFile.OwnerOnly,
            SizeBytes = list.Length,
        });
        output.Write(list);
    }

    public void Finish() => _headers.Finish();

    private void Forget(List<string> paths)
    {
        foreach (var path in paths)
        {
            _byPath.Remove(path, out var written);
            if (_linkTargets.GetValueOrDefault(written.Version).Path == path) _linkTargets.Remove(written.Version);
        }
    }

    private readonly record struct Written(EntryVersion Version, bool IsSettled, UInt128 Hash, UInt128 ContentHash);
}
