using System.Globalization;

namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>An IPv4 network in CIDR notation, with its addresses as numbers.</summary>
/// <param name="First">The network's own address.</param>
public readonly record struct Ipv4Range(long First, int PrefixLength)
{
    /// <summary>The number of addresses, the network's own and the last included.</summary>
    public long Count => 1L << 32 - PrefixLength;

    /// <summary>Reads <c>10.244.0.0/16</c>, and clears the host bits.</summary>
    /// <returns>Null: the text is no IPv4 CIDR.</returns>
    public static Ipv4Range? TryParse(string? text)
    {
        if (text?.Split('/') is not [var address, var bits] || address.Split('.') is not { Length: 4 } parts
            || Octet(bits) is not (<= 32 and { } length) || parts.Any(part => Octet(part) is null)) return null;
        var number = parts.Aggregate(0L, (sum, part) => sum << 8 | Octet(part)!.Value);
        return new(number >> 32 - length << 32 - length, length);
    }

    /// <summary>An address in dotted notation.</summary>
    public static string AddressOf(long number) => string.Create(CultureInfo.InvariantCulture,
        $"{number >> 24 & 255}.{number >> 16 & 255}.{number >> 8 & 255}.{number & 255}");

    public bool Overlaps(Ipv4Range other) => First < other.First + other.Count && other.First < First + Count;

    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{AddressOf(First)}/{PrefixLength}");

    private static byte? Octet(string text) =>
        byte.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var value) ? value : null;
}
