using System.Security.Cryptography;
using ControlPlane.Images.Layers;

namespace ControlPlane.Agent.Images.Layers;

/// <summary>Decompresses a layer and computes the SHA-256 of the bytes read.</summary>
/// <param name="packed">See <see cref="Decompression.Open"/>.</param>
internal sealed class LayerContent(Stream packed) : SequentialStream
{
    private readonly Stream _plain = Decompression.Open(packed);
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);

    public override bool CanRead => true;

    /// <summary>Reads to the end and returns the hash of the whole content.</summary>
    public IncrementalHash Finish()
    {
        var discard = new byte[1 << 16];
        while (Read(discard) > 0)
        {
            // The zero blocks that end a tar archive are part of the digest.
        }

        return _hash;
    }

    public override int Read(Span<byte> buffer)
    {
        var count = Decompression.Read(_plain, buffer);
        _hash.AppendData(buffer[..count]);
        return count;
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            _plain.Dispose();
            _hash.Dispose();
        }

        base.Dispose(disposing);
    }
}
