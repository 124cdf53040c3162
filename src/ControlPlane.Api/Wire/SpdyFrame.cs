using System.Buffers.Binary;
using System.ComponentModel;
using System.Text;

namespace ControlPlane.Api.Wire;

/// <summary>
/// The SPDY frame types. Except for <see cref="Data"/>, the values are the control frame types on the wire.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum SpdyFrameKind
{
    Data = 0,
    OpenStream = 1,
    Reply = 2,
    Reset = 3,
    Settings = 4,
    Ping = 6,
    GoAway = 7,
    Headers = 8,
    WindowUpdate = 9,
}

/// <summary>
/// The eight-byte header of a SPDY/3.1 frame, with builders for the frames that servers and agents send.
/// </summary>
/// <param name="StreamId">The stream of a data frame. Control frames carry it in their payload.</param>
/// <param name="Length">The payload length, at most 16 MiB.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct SpdyFrame(SpdyFrameKind Kind, int StreamId, bool IsLast, int Length)
{
    public const int HeadSizeBytes = 8;

    /// <summary>The maximum payload of an outgoing data frame. Longer frames would delay other streams.</summary>
    public const int DataSizeMaxBytes = 32 * 1024;

    /// <summary>The <c>REFUSED_STREAM</c> status code for a <see cref="Reset"/>.</summary>
    public const int Refused = 3;

    private const int Version = 3;
    private const uint ControlBit = 0x80000000;
    private const int LengthMask = 0xffffff;

    /// <summary>Parses a frame header.</summary>
    /// <returns>Null for an unsupported version, which is in the second byte.</returns>
    public static SpdyFrame? Read(ReadOnlySpan<byte> head)
    {
        var first = BinaryPrimitives.ReadUInt32BigEndian(head);
        var second = BinaryPrimitives.ReadUInt32BigEndian(head[4..]);
        var isLast = (second >> 24 & 1) != 0;
        var length = (int)(second & LengthMask);
        if ((first & ControlBit) == 0) return new(SpdyFrameKind.Data, (int)first, isLast, length);
        if ((first >> 16 & 0x7fff) != Version) return null;
        return new((SpdyFrameKind)(first & 0xffff), 0, isLast, length);
    }

    public static void WriteDataHead(Span<byte> head, int streamId, int length, bool isLast)
    {
        BinaryPrimitives.WriteInt32BigEndian(head, streamId);
        BinaryPrimitives.WriteInt32BigEndian(head[4..], (isLast ? 1 << 24 : 0) | length);
    }

    /// <summary>Builds the <c>SYN_STREAM</c> frame for a stream of Kubernetes' remote command protocol.</summary>
    /// <param name="streamId">1, 3, 5 and so on, in that order.</param>
    /// <param name="type"><c>stdin</c>, <c>stdout</c>, <c>stderr</c>, <c>error</c> or <c>resize</c>.</param>
    public static byte[] Open(int streamId, string type)
    {
        byte[] header = [0, 0, 0, 10, .. "streamtype"u8, 0, 0, 0, (byte)type.Length, .. Encoding.ASCII.GetBytes(type)];
        // The associated stream ID, priority and slot are all 0.
        return WithHeaders(SpdyFrameKind.OpenStream, streamId, 6, [0, 0, 0, 1, .. header], isFirst: streamId == 1);
    }

    /// <summary>Builds the <c>SYN_REPLY</c> frame that accepts a client's stream.</summary>
    /// <param name="isFirst">Whether this is the first reply on the connection.</param>
    public static byte[] Reply(int streamId, bool isFirst) =>
        WithHeaders(SpdyFrameKind.Reply, streamId, 0, [0, 0, 0, 0], isFirst);

    public static byte[] Reset(int streamId, int reason) =>
        Control(SpdyFrameKind.Reset, 2 * sizeof(int), streamId, reason);

    public static byte[] Ping(int id) => Control(SpdyFrameKind.Ping, sizeof(int), id);

    /// <summary>Builds a frame that extends the client's send window.</summary>
    /// <param name="streamId">The stream, or 0 for the whole connection.</param>
    public static byte[] WindowUpdate(int streamId, int byteCount) =>
        Control(SpdyFrameKind.WindowUpdate, 2 * sizeof(int), streamId, byteCount);

    // The headers of all frames form one zlib stream. Use stored (uncompressed) blocks, each followed by an empty block
    // as a sync flush.
    private static byte[] WithHeaders(SpdyFrameKind kind, int streamId, int zeroCount, byte[] headers, bool isFirst)
    {
        byte[] start = isFirst ? [0x78, 0x01] : [];
        var length = checked((byte)headers.Length);
        byte[] block = [.. start, 0, length, 0, (byte)~length, 0xff, .. headers, 0, 0, 0, 0xff, 0xff];
        var frame = Control(kind, sizeof(int) + zeroCount + block.Length, streamId);
        block.CopyTo(frame.AsSpan(^block.Length));
        return frame;
    }

    private static byte[] Control(SpdyFrameKind kind, int length, params ReadOnlySpan<int> numbers)
    {
        var frame = new byte[HeadSizeBytes + length];
        BinaryPrimitives.WriteUInt32BigEndian(frame, ControlBit | Version << 16 | (uint)kind);
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(4), length);
        for (var i = 0; i < numbers.Length; i++)
        {
            BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(HeadSizeBytes + i * sizeof(int)), numbers[i]);
        }

        return frame;
    }
}
