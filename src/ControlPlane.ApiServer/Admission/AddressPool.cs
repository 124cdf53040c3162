using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.ApiServer.Admission;

/// <summary>A range of cluster IPs or node ports that are allocated to Services.</summary>
/// <param name="First">The lowest number.</param>
/// <param name="Count">The size of the range.</param>
/// <param name="ReservedCount">
/// The size of the static band at the start of the range. Dynamic allocation uses it last, so that it rarely collides
/// with values fixed in manifests.
/// </param>
internal sealed record AddressPool(long First, int Count, int ReservedCount)
{
    /// <summary>
    /// The cluster IPs of a CIDR, excluding its network and broadcast addresses. As in Kubernetes, the static band is a
    /// sixteenth of the range, clamped to 16..256, and empty for ranges of 16 addresses or fewer.
    /// </summary>
    public static AddressPool ClusterIpsOf(Ipv4Range range) => new(range.First + 1,
        (int)Math.Clamp(range.Count - 2, 0, 1 << 24),
        range.Count <= 16 ? 0 : (int)Math.Clamp(range.Count / 16, 16, 256));

    /// <summary>The NodePort range.</summary>
    public static AddressPool NodePorts { get; } = new(30_000, 2_768, 86);

    public bool Contains(long number) => number >= First && number < First + Count;

    /// <summary>
    /// Picks a free number, starting at a hash of <c>name</c>, so a re-created Service gets the same one if it is free.
    /// </summary>
    /// <returns>Null if the pool is exhausted.</returns>
    public long? Allocate(string name, Func<long, bool> isTaken)
    {
        if (Count == 0) return null;
        var open = Count - ReservedCount;
        var start =
            (int)(BinaryPrimitives.ReadUInt32LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(name))) % (uint)open);
        for (var i = 0; i < Count; i++)
        {
            // Fall back to the static band when the dynamic band is full.
            var number = First + (i < open ? ReservedCount + ((start + i) % open) : i - open);
            if (!isTaken(number)) return number;
        }

        return null;
    }
}
