using System.Buffers.Binary;
using System.Text;

namespace ControlPlane.Agent.Networking.Netlink;

/// <summary>
/// Builds the payload of a netlink message: a fixed header and attributes. Numbers are in host byte order unless stated
/// otherwise.
/// </summary>
internal sealed class NetlinkMessage
{
    private const int Alignment = 4;
    private const int HeaderBytes = 4;
    private const int IsNested = 0x8000;

    private readonly MemoryStream _bytes = new();

    /// <param name="start">The fixed header, whose layout depends on the message type.</param>
    public NetlinkMessage(params ReadOnlySpan<byte> start) => Write(start);

    public int Length => (int)_bytes.Length;

    public ReadOnlySpan<byte> Bytes => _bytes.GetBuffer().AsSpan(0, Length);

    /// <summary>Appends raw bytes, such as a fixed header inside an attribute.</summary>
    public NetlinkMessage Fixed(params ReadOnlySpan<byte> bytes)
    {
        Write(bytes);
        return this;
    }

    public NetlinkMessage Put(int type, params ReadOnlySpan<byte> value)
    {
        WriteHeader(type, value.Length + HeaderBytes);
        Write(value);
        return this;
    }

    public NetlinkMessage PutString(int type, string text) => Put(type, [.. Encoding.UTF8.GetBytes(text), 0]);

    public NetlinkMessage PutInt32(int type, int number) => Put(type, BitConverter.GetBytes(number));

    /// <summary>Appends a number in network byte order, as nftables requires.</summary>
    public NetlinkMessage PutBigEndian(int type, uint number)
    {
        Span<byte> bytes = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32BigEndian(bytes, number);
        return Put(type, bytes);
    }

    /// <summary>Appends a nested attribute.</summary>
    public NetlinkMessage Nest(int type, Action<NetlinkMessage> write)
    {
        var at = Length;
        WriteHeader(type | IsNested, 0);
        write(this);
        Invariant.That(Length - at <= ushort.MaxValue);
        BinaryPrimitives.WriteUInt16LittleEndian(_bytes.GetBuffer().AsSpan(at), (ushort)(Length - at));
        return this;
    }

    private void WriteHeader(int type, int length)
    {
        Span<byte> header = stackalloc byte[HeaderBytes];
        BinaryPrimitives.WriteUInt16LittleEndian(header, (ushort)length);
        BinaryPrimitives.WriteUInt16LittleEndian(header[2..], (ushort)type);
        _bytes.Write(header);
    }

    private void Write(ReadOnlySpan<byte> bytes)
    {
        _bytes.Write(bytes);
        while (_bytes.Length % Alignment != 0) _bytes.WriteByte(0);
    }
}
