using System.Buffers;
using ControlPlane.Etcd.Protocol;
using Google.Protobuf;
using Grpc.Core;
using Record = ControlPlane.Store.Record;

namespace ControlPlane.Etcd.Keys;

/// <summary>
/// A <c>RangeResponse</c> that is serialized directly from the records, so that a list of 200,000 keys allocates no
/// message per key.
/// </summary>
/// <param name="Header">The response header.</param>
/// <param name="Selection">The matching records.</param>
/// <param name="KeysOnly">True to omit the values.</param>
internal sealed record RangeResponseWriter(ResponseHeader Header, RangeSelection Selection, bool KeysOnly)
{
    private const byte HeaderTag = 1 << 3 | 2;
    private const byte RecordTag = 2 << 3 | 2;
    private const byte MoreTag = 3 << 3;
    private const byte CountTag = 4 << 3;

    // A tag plus the longest length varint.
    private const int HeadSizeMax = 6;

    /// <summary>
    /// The largest record that is written into one contiguous span. Larger ones are split across the writer's buffers.
    /// </summary>
    private const int WholeRecordBytesMax = 2048;

    public static readonly Marshaller<RangeResponseWriter> Marshaller = new(
        static (response, context) =>
        {
            context.SetPayloadLength(response.Size());
            response.Write(context.GetBufferWriter());
            context.Complete();
        },
        static _ => throw new NotSupportedException("this marshaller only serializes"));

    private int Size()
    {
        long size = Wire.BytesSize(Header.CalculateSize()) + (
            Selection.HasMore ? 2 : 0) + Wire.FieldSize((ulong)Selection.Count);
        foreach (var record in Selection.Records.Span)
        {
            var length = Wire.SizeOf(record, !KeysOnly);
            size += 1 + Wire.VarintSize((uint)length) + length;
        }

        return checked((int)size);
    }

    private void Write(IBufferWriter<byte> target)
    {
        var headerSize = Header.CalculateSize();
        var span = target.GetSpan(HeadSizeMax + headerSize);
        var size = Wire.WriteHead(span, HeaderTag, headerSize);
        Header.WriteTo(span.Slice(size, headerSize));
        target.Advance(size + headerSize);

        foreach (var record in Selection.Records.Span) Write(target, record);

        span = target.GetSpan(2 * HeadSizeMax + 10);
        size = Selection.HasMore ? Wire.WriteField(span, MoreTag, 1) : 0;
        size += Wire.WriteField(span[size..], CountTag, (ulong)Selection.Count);
        target.Advance(size);
    }

    private void Write(IBufferWriter<byte> target, Record record)
    {
        var length = Wire.SizeOf(record, !KeysOnly);
        if (length <= WholeRecordBytesMax)
        {
            var span = target.GetSpan(HeadSizeMax + length);
            var size = Wire.WriteHead(span, RecordTag, length);
            size += Wire.Write(span[size..], record, !KeysOnly);
            target.Advance(size);
            return;
        }

        var bytes = ArrayPool<byte>.Shared.Rent(HeadSizeMax + length);
        var written = Wire.WriteHead(bytes, RecordTag, length);
        written += Wire.Write(bytes.AsSpan(written), record, !KeysOnly);
        target.Write(bytes.AsSpan(0, written));
        ArrayPool<byte>.Shared.Return(bytes);
    }
}
