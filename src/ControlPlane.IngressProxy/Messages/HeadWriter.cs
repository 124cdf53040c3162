using System.Buffers;
using System.Text;

namespace ControlPlane.IngressProxy.Messages;

/// <summary>Encodes the head of an HTTP/1 message from strings with one character for each byte.</summary>
internal sealed class HeadWriter
{
    private readonly ArrayBufferWriter<byte> _bytes = new(initialCapacity: 384);

    public ReadOnlyMemory<byte> Bytes => _bytes.WrittenMemory;

    public void Append(string text) => _bytes.Advance(Encoding.Latin1.GetBytes(text, _bytes.GetSpan(text.Length)));

    public void Append(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(_bytes.GetSpan(bytes.Length));
        _bytes.Advance(bytes.Length);
    }

    public void AppendHeader(string name, string value)
    {
        Append(name);
        Append(": "u8);
        Append(value);
        Append("\r\n"u8);
    }
}
