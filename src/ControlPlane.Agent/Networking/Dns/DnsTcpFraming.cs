using System.Buffers.Binary;

namespace ControlPlane.Agent.Networking.Dns;

/// <summary>Reads and writes length-prefixed DNS messages over TCP.</summary>
internal static class DnsTcpFraming
{
    /// <exception cref="EndOfStreamException">The peer closed the connection.</exception>
    public static async Task<byte[]> ReadAsync(Stream stream, CancellationToken cancellationToken)
    {
        var length = new byte[sizeof(ushort)];
        await stream.ReadExactlyAsync(length, cancellationToken);
        var message = new byte[BinaryPrimitives.ReadUInt16BigEndian(length)];
        await stream.ReadExactlyAsync(message, cancellationToken);
        return message;
    }

    public static ValueTask WriteAsync(Stream stream, byte[] message, CancellationToken cancellationToken) =>
        stream.WriteAsync((byte[])[(byte)(message.Length >> 8), (byte)message.Length, .. message], cancellationToken);
}
