using System.Globalization;
using ControlPlane.Api.Rules;

namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>An IPv4 CIDR, with addresses represented as integers.</summary>
/// <param name="First">The network address.</param>
public readonly record struct Ipv4Range(long First, int PrefixLength)
{
    /// <summary>The number of addresses, including the network and broadcast addresses.</summary>
    public long Count => 1L << 32 - PrefixLength;

    /// <summary>Parses a CIDR such as <c>10.244.0.0/16</c> and clears the host bits.</summary>
    /// <returns>Null if the string is not an IPv4 CIDR.</returns>
    public static Ipv4Range? TryParse(string? text) =>
        NetworkRange.TryParse(text ?? "", out var range) && range.Address.BitCount == 32
            ? new((long)range.Masked().Address.Value, range.PrefixLength) : null;

    /// <summary>Formats an address in dotted decimal notation.</summary>
    public static string AddressOf(long number) => string.Create(CultureInfo.InvariantCulture,
        $"{number >> 24 & 255}.{number >> 16 & 255}.{number >> 8 & 255}.{number & 255}");

    public bool Overlaps(Ipv4Range other) => First < other.First + other.Count && other.First < First + Count;

    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{AddressOf(First)}/{PrefixLength}");
}
