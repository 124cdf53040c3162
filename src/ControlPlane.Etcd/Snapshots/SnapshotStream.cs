using System.Security.Cryptography;
using ControlPlane.Etcd.Protocol;
using Google.Protobuf;
using Grpc.Core;

namespace ControlPlane.Etcd.Snapshots;

/// <summary>
/// Streams a snapshot as etcd clients expect: in 32 KiB chunks, padded to a multiple of 512 bytes, and followed by a
/// 32-byte SHA-256. <c>etcdctl snapshot save</c> checks only the length. <c>controlplane snapshot restore</c> verifies
/// the content.
/// </summary>
/// <param name="chunks">Receives the chunks.</param>
/// <param name="header">The header of the first chunk.</param>
/// <param name="sizeBytesEstimate">The estimated total size, used to report the remaining bytes.</param>
internal sealed class SnapshotStream(
    IServerStreamWriter<SnapshotResponse> chunks, ResponseHeader header, long sizeBytesEstimate) : SequentialStream
{
    private const int ChunkSizeBytes = 32 << 10;
    private const int PaddingBytes = 512;

    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private byte[] _chunk = new byte[ChunkSizeBytes];
    private int _filled;
    private long _sizeBytes;
    private ResponseHeader? _header = header;

    public override bool CanWrite => true;

    public override long Position
    {
        get => _sizeBytes;
        set => throw new NotSupportedException();
    }

    public override async ValueTask WriteAsync(
        ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        _hash.AppendData(buffer.Span);
        await AddAsync(buffer);
    }

    /// <summary>Appends the padding and the hash, and sends the last chunk.</summary>
    public async Task CompleteAsync()
    {
        var padding = new byte[(int)((PaddingBytes - _sizeBytes % PaddingBytes) % PaddingBytes)];
        _hash.AppendData(padding);
        await AddAsync(padding);
        await AddAsync(_hash.GetHashAndReset());
        if (_filled > 0) await SendAsync(isLast: true);
    }

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    // For synchronous writers. Blocks the thread until the client accepts the data.
    public override void Write(byte[] buffer, int offset, int count) =>
        WriteAsync(buffer.AsMemory(offset, count)).AsTask().GetAwaiter().GetResult();

    public override void Write(ReadOnlySpan<byte> buffer) =>
        WriteAsync(buffer.ToArray()).AsTask().GetAwaiter().GetResult();

    protected override void Dispose(bool disposing)
    {
        if (disposing) _hash.Dispose();
        base.Dispose(disposing);
    }

    private async ValueTask AddAsync(ReadOnlyMemory<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var count = Math.Min(bytes.Length, ChunkSizeBytes - _filled);
            bytes[..count].CopyTo(_chunk.AsMemory(_filled));
            bytes = bytes[count..];
            _filled += count;
            _sizeBytes += count;
            if (_filled == ChunkSizeBytes) await SendAsync(isLast: false);
        }
    }

    private async Task SendAsync(bool isLast)
    {
        var chunk = new SnapshotResponse
        {
            Blob = UnsafeByteOperations.UnsafeWrap(_chunk.AsMemory(0, _filled)),
            RemainingBytes = isLast ? 0 : (ulong)Math.Max(PaddingBytes, sizeBytesEstimate - _sizeBytes),
        };
        if (_header is not null)
        {
            chunk.Header = _header;
            _header = null;
        }

        await chunks.WriteAsync(chunk);
        // The sent message owns its array.
        _chunk = new byte[ChunkSizeBytes];
        _filled = 0;
    }
}
