using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Text;

namespace ControlPlane.IngressProxy.Listeners;

internal enum ProxyHeaderState
{
    /// <summary>More bytes are needed to decide.</summary>
    Incomplete,

    /// <summary>The connection starts with another protocol.</summary>
    Absent,

    Invalid,
    Valid,
}

/// <summary>The header of HAProxy's PROXY protocol, version 1 or 2. Pure.</summary>
/// <param name="Source">Null if the header names no TCP client, as in a balancer's health check.</param>
internal readonly record struct ProxyHeader(ProxyHeaderState State, int SizeBytes = 0, IPEndPoint? Source = null)
{
    /// <summary>This many bytes always decide. It leaves room for the extensions that balancers append.</summary>
    public const int SizeMaxBytes = 4096;

    // The protocol's own limit of version 1, with the CRLF.
    private const int LineSizeMaxBytes = 107;

    // Version 2: the signature, a byte for version and command, one for family and transport, and a 16-bit length.
    private const int FixedSizeBytes = 16;
    private const byte LocalCommand = 0x20, ProxyCommand = 0x21, TcpOverIpv4 = 0x11, TcpOverIpv6 = 0x21;

    private static ProxyHeader Incomplete => new(ProxyHeaderState.Incomplete);

    private static ProxyHeader Invalid => new(ProxyHeaderState.Invalid);

    private static ReadOnlySpan<byte> TextSignature => "PROXY "u8;

    private static ReadOnlySpan<byte> BinarySignature => "\r\n\r\n\0\r\nQUIT\n"u8;

    /// <param name="input">The first bytes of a connection.</param>
    public static ProxyHeader Parse(ReadOnlySpan<byte> input)
    {
        if (input.StartsWith(TextSignature)) return ParseText(input);
        if (input.StartsWith(BinarySignature)) return ParseBinary(input);
        if (TextSignature.StartsWith(input) || BinarySignature.StartsWith(input)) return Incomplete;
        return new(ProxyHeaderState.Absent);
    }

    private static ProxyHeader ParseText(ReadOnlySpan<byte> input)
    {
        var end = input[..Math.Min(input.Length, LineSizeMaxBytes)].IndexOf((byte)'\n');
        if (end < 0) return input.Length < LineSizeMaxBytes ? Incomplete : Invalid;
        if (input[end - 1] != '\r') return Invalid;
        var words = Encoding.Latin1.GetString(input[..(end - 1)]).Split(' ');
        if (words[1] == "UNKNOWN") return new(ProxyHeaderState.Valid, end + 1);
        if (words is not [_, var family, var from, var to, var fromPort, var toPort]) return Invalid;
        var source = EndPointOf(family, from, fromPort);

        // nginx names the family of the source, and the destination may have the other.
        var destination = EndPointOf("TCP4", to, toPort) ?? EndPointOf("TCP6", to, toPort);
        if (source is null || destination is null) return Invalid;
        return new(ProxyHeaderState.Valid, end + 1, source);
    }

    private static IPEndPoint? EndPointOf(string family, string host, string port)
    {
        if (family != (host.Contains(':') ? "TCP6" : "TCP4")) return null;
        if (!ushort.TryParse(port, NumberStyles.None, CultureInfo.InvariantCulture, out var number)) return null;
        return ApiAddresses.Address(host) is { } address ? new(address, number) : null;
    }

    private static ProxyHeader ParseBinary(ReadOnlySpan<byte> input)
    {
        if (input.Length < FixedSizeBytes) return Incomplete;
        var command = input[12];
        var protocol = input[13];
        var sizeBytes = FixedSizeBytes + BinaryPrimitives.ReadUInt16BigEndian(input[14..]);
        if (command is not (LocalCommand or ProxyCommand) || sizeBytes > SizeMaxBytes) return Invalid;
        if (input.Length < sizeBytes) return Incomplete;
        if (command == LocalCommand) return new(ProxyHeaderState.Valid, sizeBytes);
        if (protocol is not (TcpOverIpv4 or TcpOverIpv6))
        {
            // Unspecified, UDP and Unix sockets.
            var isDefined = protocol is 0x00 or 0x12 or 0x22 or 0x31 or 0x32;
            return isDefined ? new(ProxyHeaderState.Valid, sizeBytes) : Invalid;
        }

        // Both addresses, both ports, and then extensions, which are skipped.
        var body = input[FixedSizeBytes..sizeBytes];
        var addressBytes = protocol == TcpOverIpv4 ? 4 : 16;
        if (body.Length < 2 * (addressBytes + sizeof(ushort))) return Invalid;
        var port = BinaryPrimitives.ReadUInt16BigEndian(body[(2 * addressBytes)..]);
        return new(ProxyHeaderState.Valid, sizeBytes, new IPEndPoint(new IPAddress(body[..addressBytes]), port));
    }
}
