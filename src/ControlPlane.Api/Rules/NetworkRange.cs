using System.ComponentModel;
using System.Globalization;

namespace ControlPlane.Api.Rules;

/// <summary>An address range in CIDR notation, such as <c>10.0.0.0/8</c>.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct NetworkRange(NetworkAddress Address, int PrefixLength)
{
    /// <summary>Parses a CIDR for validation, which rejects leading zeros in the address.</summary>
    public static bool TryParse(string text, out NetworkRange range)
    {
        var read = Read(text);
        range = read ?? default;
        return read is not null && NetworkAddress.TryParse(text[..text.IndexOf('/')], out _);
    }

    /// <summary>Reads a CIDR with <see cref="NetworkAddress.Read"/>. Returns null if it is invalid.</summary>
    public static NetworkRange? Read(string? text) =>
        text?.Split('/', 2) is [var first, [.., not '\0'] prefix] && NetworkAddress.Read(first) is { } address
        && byte.TryParse(prefix, NumberStyles.None, CultureInfo.InvariantCulture, out var length)
        && length <= address.BitCount
            ? new(address, length) : null;

    /// <summary>Returns whether the other range is a strict subset of this one.</summary>
    public bool StrictlyContains(NetworkRange other) => other.PrefixLength > PrefixLength && Contains(other.Address);

    /// <summary>Returns whether the range contains an address.</summary>
    public bool Contains(NetworkAddress address)
    {
        if (address.BitCount != Address.BitCount) return false;
        // Handle /0 separately, because a shift by the full width is a no-op.
        return PrefixLength == 0
            || (Address.Value ^ address.Value) >> (Address.BitCount - PrefixLength) == UInt128.Zero;
    }

    /// <summary>Returns the range with its host bits cleared, such as 10.0.0.0/8 for 10.1.2.3/8.</summary>
    public NetworkRange Masked()
    {
        var freeBitCount = Address.BitCount - PrefixLength;
        // A shift by the full width is a no-op.
        var first = PrefixLength == 0 ? UInt128.Zero : (Address.Value >> freeBitCount) << freeBitCount;
        return new(Address with { Value = first }, PrefixLength);
    }
}
