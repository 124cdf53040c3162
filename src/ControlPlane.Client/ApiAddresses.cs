using System.Buffers.Binary;
using System.ComponentModel;
using System.Net;
using ControlPlane.Api.Rules;

namespace ControlPlane.Client;

/// <summary>
/// Reads the addresses and CIDRs in API objects with the server's parser, <see cref="NetworkAddress"/>. .NET's parser
/// reads <c>010</c> as octal, and so would use another address than the one that a policy has checked. Each method
/// returns null for an invalid string.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class ApiAddresses
{
    public static IPAddress? Address(string? text) => Convert(NetworkAddress.Read(text));

    public static IPAddress? Ipv4Address(string? text) =>
        NetworkAddress.Read(text) is { BitCount: 32 } address ? Convert(address) : null;

    /// <summary>Reads a stored cluster IP, which keeps the meaning that it had when it was allocated.</summary>
    public static IPAddress? ClusterIP(string? text) => Convert(NetworkAddress.ReadLegacyIpv4(text));

    /// <inheritdoc cref="NetworkAddress.ReadHostIP"/>
    public static IPAddress? HostIP(string? text) => Convert(NetworkAddress.ReadHostIP(text));

    /// <summary>Reads a CIDR. Host bits and surrounding spaces are ignored, as in Kubernetes.</summary>
    public static IPNetwork? Range(string? text) =>
        NetworkRange.Read(text?.Trim()) is { } range ? new(Convert(range.Masked().Address)!, range.PrefixLength) : null;

    /// <inheritdoc cref="Range"/>
    public static IPNetwork? Ipv4Range(string? text) => text?.Contains(':') == false ? Range(text) : null;

    private static IPAddress? Convert(NetworkAddress? address)
    {
        if (address is not var (value, bitCount)) return null;
        Span<byte> bytes = stackalloc byte[16];
        BinaryPrimitives.WriteUInt128BigEndian(bytes, value);
        return new(bytes[^(bitCount / 8)..]);
    }
}
