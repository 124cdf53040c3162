using System.Buffers;
using System.Text;

namespace ControlPlane.Api.Wire;

/// <summary>A simple protobuf writer that buffers each nested message. Not intended for hot paths.</summary>
internal sealed class ProtobufWriter
{
    private readonly ArrayBufferWriter<byte> _buffer = new();

    public ReadOnlySpan<byte> Written => _buffer.WrittenSpan;

    public ProtobufWriter Text(int field, string? text)
    {
        if (text is not null) Bytes(field, Encoding.UTF8.GetBytes(text));
        return this;
    }

    public ProtobufWriter Flag(int field, bool flag)
    {
        if (!flag) return this;
        Varint((ulong)field << 3);
        Varint(1);
        return this;
    }

    /// <summary>Writes a nested message, whose fields <paramref name="write"/> supplies.</summary>
    public ProtobufWriter Message(int field, Action<ProtobufWriter> write)
    {
        var inner = new ProtobufWriter();
        write(inner);
        Bytes(field, inner.Written);
        return this;
    }

    public ProtobufWriter Bytes(int field, ReadOnlySpan<byte> bytes)
    {
        WriteHead(field, bytes.Length);
        _buffer.Write(bytes);
        return this;
    }

    /// <summary>Returns the tag and length that precede a length-delimited field.</summary>
    public static byte[] HeadOf(int field, long size)
    {
        var writer = new ProtobufWriter();
        writer.WriteHead(field, size);
        return writer.Written.ToArray();
    }

    private void WriteHead(int field, long size)
    {
        Varint(((ulong)field << 3) | 2);
        Varint((ulong)size);
    }

    private void Varint(ulong value)
    {
        Span<byte> bytes = stackalloc byte[10];
        var count = 0;
        for (; value >= 0x80; value >>= 7) bytes[count++] = (byte)(value | 0x80);
        bytes[count++] = (byte)value;
        _buffer.Write(bytes[..count]);
    }
}
