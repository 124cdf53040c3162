using System.Buffers;
using System.Buffers.Binary;
using ControlPlane.Etcd.Keys;
using ControlPlane.Etcd.Protocol;
using Google.Protobuf;

namespace ControlPlane.Etcd.Watches;

/// <summary>
/// Writes watch responses as gRPC frames directly to the response body. Events are already encoded, and a message
/// object and an asynchronous write per response would dominate the cost.
/// </summary>
/// <remarks>
/// A frame is a zero byte (uncompressed), the length (4 bytes, big-endian) and the message. Not thread-safe.
/// </remarks>
internal sealed class WatchResponseFrames(IBufferWriter<byte> body)
{
    private const int FrameHeadSize = 5;

    // Fields of WatchResponse.
    private const byte HeaderTag = 1 << 3 | 2;
    private const byte WatchIdTag = 2 << 3;
    private const byte FragmentTag = 7 << 3;

    // The header's tag and length, the watch ID and the fragment flag.
    private const int HeadSizeMax = 2 + 11 + 2;

    private byte[] _header = [];
    private ResponseHeader? _headerOf;

    /// <summary>The bytes written since this was last reset to 0.</summary>
    public long WrittenBytes { get; set; }

    public void Write(WatchResponse response)
    {
        var size = response.CalculateSize();
        BeginFrame(size);
        response.WriteTo(body);
        WrittenBytes += FrameHeadSize + size;
    }

    /// <param name="events">The encoded <c>events</c> fields, in order.</param>
    /// <param name="eventBytes">Their total length.</param>
    public void Write(ResponseHeader header, long watchId, bool isFragment, ReadOnlySpan<byte[]> events, int eventBytes)
    {
        if (!header.Equals(_headerOf))
        {
            _headerOf = header;
            _header = header.ToByteArray();
        }

        Span<byte> head = stackalloc byte[HeadSizeMax + _header.Length];
        var headSize = Wire.WriteBytes(head, HeaderTag, _header);
        headSize += Wire.WriteField(head[headSize..], WatchIdTag, (ulong)watchId);
        headSize += Wire.WriteField(head[headSize..], FragmentTag, isFragment ? 1UL : 0);
        BeginFrame(headSize + eventBytes);
        body.Write(head[..headSize]);
        foreach (var one in events) body.Write(one);
        WrittenBytes += FrameHeadSize + headSize + eventBytes;
    }

    private void BeginFrame(int size)
    {
        var head = body.GetSpan(FrameHeadSize);
        head[0] = 0;
        BinaryPrimitives.WriteUInt32BigEndian(head[1..], (uint)size);
        body.Advance(FrameHeadSize);
    }
}
