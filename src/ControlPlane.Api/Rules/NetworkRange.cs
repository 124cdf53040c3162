using System.Globalization;

namespace ControlPlane.Api.Rules;

/// <summary>An address range in CIDR notation, such as <c>10.0.0.0/8</c>.</summary>
internal readonly record struct NetworkRange(NetworkAddress Address, int PrefixLength)
{
    public static bool TryParse(string text, out NetworkRange range)
    {
        range = default;
        var slash = text.IndexOf('/');
        if (slash < 0 || !NetworkAddress.TryParse(text[..slash], out var address)) return false;
        if (!byte.TryParse(text.AsSpan(slash + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var length)
            || length > address.BitCount)
        {
            return false;
        }

        range = new(address, length);
        return true;
    }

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
