using System.Buffers;

namespace ControlPlane.Replica.Codecs;

/// <summary>A growable, reusable buffer for outgoing frames or a value being encoded. Not thread-safe.</summary>
internal sealed class FrameBuffer(int capacity) : IBufferWriter<byte>
{
    // The largest buffer that is retained for reuse, so that an occasional large frame does not hold its memory.
    private const int KeptSizeBytesMax = 4 << 20;

    private byte[] _bytes = new byte[capacity];

    public int Count { get; private set; }

    public ReadOnlyMemory<byte> Written => _bytes.AsMemory(0, Count);

    public void Clear()
    {
        Count = 0;
        if (_bytes.Length > KeptSizeBytesMax) _bytes = new byte[capacity];
    }

    /// <summary>Reserves space for a frame header, which <see cref="EndFrame"/> fills in.</summary>
    /// <returns>The offset of the frame.</returns>
    public int BeginFrame()
    {
        var start = Count;
        GetSpan(Frame.HeaderSizeBytes);
        Count += Frame.HeaderSizeBytes;
        return start;
    }

    public void EndFrame(int start) =>
        Frame.WriteHeader(
            _bytes.AsSpan(start), _bytes.AsSpan(start + Frame.HeaderSizeBytes, Count - start - Frame.HeaderSizeBytes));

    public void Advance(int count) => Count += count;

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        EnsureCapacity(sizeHint);
        return _bytes.AsMemory(Count);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        EnsureCapacity(sizeHint);
        return _bytes.AsSpan(Count);
    }

    private void EnsureCapacity(int sizeHint)
    {
        var needed = Count + Math.Max(sizeHint, 1);
        if (needed > _bytes.Length) Array.Resize(ref _bytes, Math.Max(needed, 2 * _bytes.Length));
    }
}
