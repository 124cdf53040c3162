using System.Net;
using System.Net.Sockets;
using System.Text;

namespace ControlPlane.Agent.Networking.Dns;

/// <summary>The DNS record and query types that the agent handles specially.</summary>
internal enum RecordType
{
    A = 1,
    Ns = 2,
    Cname = 5,
    Soa = 6,
    Ptr = 12,
    Mx = 15,
    Txt = 16,
    Aaaa = 28,
    Srv = 33,
    Dname = 39,
    Opt = 41,
    Ixfr = 251,
    Axfr = 252,
    Any = 255,
}

/// <summary>A DNS resource record without its owner name.</summary>
/// <param name="Data">The RDATA in wire format (RFC 1035, section 3.3).</param>
/// <param name="Target">The name that the record points to, or null if it has none.</param>
internal sealed record DnsRecord(RecordType Type, byte[] Data, string? Target = null)
{
    public static DnsRecord Address(IPAddress address) => new(
        address.AddressFamily == AddressFamily.InterNetwork ? RecordType.A : RecordType.Aaaa,
        address.GetAddressBytes());

    public static DnsRecord Cname(string target) => new(RecordType.Cname, Encode(target), target);

    public static DnsRecord Ptr(string target) => new(RecordType.Ptr, Encode(target), target);

    /// <summary>Creates an SRV record. All have the same priority and weight (RFC 2782).</summary>
    public static DnsRecord Srv(int port, string target) =>
        new(RecordType.Srv, [0, 0, 0, 1, (byte)(port >> 8), (byte)port, .. Encode(target)], target);

    /// <param name="text">At most 255 ASCII characters.</param>
    public static DnsRecord Txt(string text) =>
        new(RecordType.Txt, [(byte)text.Length, .. Encoding.ASCII.GetBytes(text)]);

    /// <summary>
    /// Creates an SOA record with the names that CoreDNS uses. The numbers are serial, refresh, retry, expire and the
    /// negative caching TTL.
    /// </summary>
    public static DnsRecord StartOfAuthority(string zone) => new(RecordType.Soa,
    [
        .. Encode($"ns.dns.{zone}"), .. Encode($"hostmaster.{zone}"),
        .. new[] { 1, 7200, 1800, 86_400, 5 }.Select(IPAddress.HostToNetworkOrder).SelectMany(BitConverter.GetBytes),
    ]);

    public bool Equals(DnsRecord? other) => Type == other?.Type && Data.AsSpan().SequenceEqual(other.Data);

    public override int GetHashCode()
    {
        var hash = new HashCode();
        hash.AddBytes(Data);
        return hash.ToHashCode();
    }

    /// <summary>Encodes a name in wire format: length-prefixed labels, then a zero byte.</summary>
    public static byte[] Encode(string name) =>
    [
        .. name.Split('.', StringSplitOptions.RemoveEmptyEntries)
            .SelectMany(label => Encoding.ASCII.GetBytes(label).Prepend((byte)label.Length)),
        0,
    ];
}
