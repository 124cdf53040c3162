using System.Buffers.Binary;

namespace ControlPlane.Agent.Networking.Netlink;

/// <summary>Reads the attributes of a netlink message. A missing attribute is returned as empty.</summary>
internal static class NetlinkAttributes
{
    private const int HeaderBytes = 4, TypeMask = 0x3fff;

    /// <summary>
    /// Returns a top-level attribute of a netfilter message, skipping its four-byte <c>nfgenmsg</c> header.
    /// </summary>
    public static ReadOnlySpan<byte> OfNetfilter(byte[] message, int type) => Find(message.AsSpan(4), type);

    /// <summary>Returns the values of all attributes of a list.</summary>
    public static List<byte[]> Items(ReadOnlySpan<byte> attributes)
    {
        var items = new List<byte[]>();
        for (var rest = attributes; rest.Length >= HeaderBytes;)
        {
            var length = BinaryPrimitives.ReadUInt16LittleEndian(rest);
            items.Add(rest[HeaderBytes..length].ToArray());
            rest = rest[Math.Min(rest.Length, length + 3 & ~3)..];
        }

        return items;
    }

    public static ReadOnlySpan<byte> Find(ReadOnlySpan<byte> attributes, int type)
    {
        for (var rest = attributes; rest.Length >= HeaderBytes;)
        {
            var length = BinaryPrimitives.ReadUInt16LittleEndian(rest);
            var found = BinaryPrimitives.ReadUInt16LittleEndian(rest[2..]) & TypeMask;
            if (found == type) return rest[HeaderBytes..length];
            rest = rest[Math.Min(rest.Length, length + 3 & ~3)..];
        }

        return [];
    }
}
