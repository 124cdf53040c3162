using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Numbers that are given to services, each to one: addresses of a network, or ports.</summary>
/// <param name="First">The lowest number.</param>
/// <param name="Count">How many there are.</param>
/// <param name="ReservedCount">The first ones are given only to services that ask for them by name, so that manifests
/// with fixed numbers rarely meet one that was chosen here.</param>
internal sealed record AddressPool(long First, int Count, int ReservedCount)
{
    /// <summary>The cluster IPs of a range, without the network's own address and the last. As in Kubernetes, a
    /// sixteenth is reserved: at least 16 and at most 256, and none of a range of 16 or fewer.</summary>
    public static AddressPool ClusterIpsOf(Ipv4Range range) => new(range.First + 1,
        (int)Math.Clamp(range.Count - 2, 0, 1 << 24),
        range.Count <= 16 ? 0 : (int)Math.Clamp(range.Count / 16, 16, 256));

    /// <summary>The ports that every node opens for a service.</summary>
    public static AddressPool NodePorts { get; } = new(30_000, 2_768, 86);

    public bool Contains(long number) => number >= First && number < First + Count;

    /// <summary>A number that is not taken. The same name gets the same number again, when it is free.</summary>
    /// <returns>Null: all are taken.</returns>
    public long? Choose(string name, IReadOnlySet<long> taken)
    {
        if (Count == 0) return null;
        var open = Count - ReservedCount;
        var start =
            (int)(BinaryPrimitives.ReadUInt32LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(name))) % (uint)open);
        for (var i = 0; i < Count; i++)
        {
            // Past the end come the reserved ones: better those than none.
            var number = First + (i < open ? ReservedCount + ((start + i) % open) : i - open);
            if (!taken.Contains(number)) return number;
        }

        return null;
    }

    public static long NumberOf(IPAddress address) => BinaryPrimitives.ReadUInt32BigEndian(address.GetAddressBytes());

    /// <summary>False when the text is no IPv4 address.</summary>
    public static bool TryNumber(string text, out long number)
    {
        var isAddress = IPAddress.TryParse(text, out var address)
            && address.AddressFamily == AddressFamily.InterNetwork;
        number = isAddress ? NumberOf(address!) : 0;
        return isAddress;
    }
}
