using System.Buffers.Binary;
using ControlPlane.Wal.Storage;

namespace ControlPlane.Wal.Snapshots;

/// <summary>
/// Reads a snapshot, either as content that is verified chunk by chunk or as raw bytes for a peer. Remains usable after
/// a newer snapshot deletes the file.
/// </summary>
public sealed class SnapshotReader : IDisposable
{
    private readonly IStorageFile _file;
    private readonly string _path;
    private readonly bool _allowsEtcdctlSuffix;
    private byte[] _chunk = [];
    private int _chunkLength;
    private int _chunkRead;
    private long _offset;
    private long _total;
    private uint _checksum;
    private bool _isAtEnd;

    internal SnapshotReader(IStorageFile file, string path, bool allowsEtcdctlSuffix = false)
    {
        _file = file;
        _path = path;
        _allowsEtcdctlSuffix = allowsEtcdctlSuffix;
        Info = SnapshotFormat.ReadHeader(file, path, out var size, out _checksum);
        _offset = size;
    }

    /// <summary>
    /// Opens a snapshot file at any path. Chunks are verified as they are read. Accepts the suffix that etcdctl
    /// requires: zero padding to a multiple of 512 bytes, and a 32-byte SHA-256.
    /// </summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="DamagedException">The header is corrupt.</exception>
    public static SnapshotReader OpenFile(string path)
    {
        var file = new DiskFile(path, FileMode.Open, FileAccess.Read);
        try
        {
            return new SnapshotReader(file, path, allowsEtcdctlSuffix: true);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    public SnapshotInfo Info { get; }

    /// <summary>The file size in bytes, including framing. A peer must receive this many bytes.</summary>
    public long FileLength => _file.Length;

    /// <summary>Reads raw file bytes for a peer. Allows any offset, so that a transfer can resume.</summary>
    /// <returns>The number of bytes read, or 0 at the end.</returns>
    public int ReadFile(long offset, Span<byte> buffer) => _file.Read(offset, buffer);

    /// <summary>Reads the next part of the content.</summary>
    /// <returns>The number of bytes read, or 0 once all content is read and the trailer is verified.</returns>
    /// <exception cref="DamagedException">The file is corrupt.</exception>
    public int Read(Span<byte> buffer)
    {
        if (_chunkRead == _chunkLength && !NextChunk()) return 0;
        var part = Math.Min(buffer.Length, _chunkLength - _chunkRead);
        _chunk.AsSpan(_chunkRead, part).CopyTo(buffer);
        _chunkRead += part;
        return part;
    }

    public void Dispose() => _file.Dispose();

    /// <summary>Reads and discards the remaining content to verify it.</summary>
    /// <exception cref="DamagedException">The file is corrupt.</exception>
    internal void Verify()
    {
        while (NextChunk()) continue;
    }

    private bool NextChunk()
    {
        if (_isAtEnd) return false;
        Span<byte> frame = stackalloc byte[SnapshotFormat.FrameSize];
        if (_file.Read(_offset, frame) < frame.Length)
        {
            throw SnapshotFormat.Damaged(_path, _offset, "the snapshot is truncated");
        }

        var length = BinaryPrimitives.ReadInt32LittleEndian(frame);
        var checksum = BinaryPrimitives.ReadUInt32LittleEndian(frame[4..]);
        if (length is < 0 or > SnapshotFormat.ChunkSizeMax)
        {
            throw SnapshotFormat.Damaged(_path, _offset, $"invalid chunk length {length}");
        }

        var contentLength = length == 0 ? 8 : length;
        if (_chunk.Length < contentLength) _chunk = new byte[contentLength];
        var content = _chunk.AsSpan(0, contentLength);
        if (_file.Read(_offset + frame.Length, content) < contentLength)
        {
            throw SnapshotFormat.Damaged(_path, _offset, "the snapshot is truncated");
        }

        if (SnapshotFormat.Chain(_checksum, length, content) != checksum)
        {
            throw SnapshotFormat.Damaged(_path, _offset, "a chunk does not match its checksum");
        }

        _checksum = checksum;
        _offset += frame.Length + contentLength;
        if (length > 0)
        {
            _total += length;
            _chunkLength = length;
            _chunkRead = 0;
            return true;
        }

        _isAtEnd = true;
        _chunkLength = 0;
        _chunkRead = 0;
        if (BinaryPrimitives.ReadInt64LittleEndian(content) != _total
            || !(_offset == _file.Length || (_allowsEtcdctlSuffix && IsEtcdctlSuffix())))
            throw SnapshotFormat.Damaged(_path, _offset, "the snapshot's length does not match its trailer");
        return false;
    }

    /// <summary>
    /// Returns true if the rest of the file is the etcdctl suffix. Its hash is not verified, because the chunk
    /// checksums cover the same bytes.
    /// </summary>
    private bool IsEtcdctlSuffix()
    {
        const int block = 512, hash = 32;
        var padding = new byte[(int)((block - _offset % block) % block)];
        return _file.Length == _offset + padding.Length + hash && _file.Read(_offset, padding) == padding.Length
            && !padding.AsSpan().ContainsAnyExcept((byte)0);
    }
}
