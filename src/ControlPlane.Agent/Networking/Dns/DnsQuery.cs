using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace ControlPlane.Agent.Networking.Dns;

/// <summary>The DNS response codes (RCODEs) that the agent uses.</summary>
internal enum DnsRcode
{
    Found = 0,
    FormatError = 1,
    ServerFailure = 2,
    NoSuchName = 3,
    NotImplemented = 4,
    Refused = 5,
    BadVersion = 16,
}

/// <summary>A DNS query (RFC 1035, section 4).</summary>
/// <param name="Name">The lowercase name, without a trailing dot.</param>
/// <param name="Head">The header and question as received. The response starts with them.</param>
internal sealed record DnsQuery(string Name, RecordType Type, byte[] Head)
{
    public const int HeaderBytes = 12;

    /// <summary>The largest UDP message that is sent or received.</summary>
    public const int DatagramSizeMaxBytes = 4096;

    private const int TypeAndClassBytes = 4, LabelBytesMax = 63, NameBytesMax = 255;
    private const int IsResponse = 0x80, Opcode = 0x78, IsAuthoritative = 4, IsTruncated = 2, RecursionDesired = 1;
    private const int RecursionAvailable = 0x80;
    private const byte InternetClass = 1, AnyClass = 255;

    // The UDP message size that every client accepts.
    private const int PlainSizeMaxBytes = 512;

    // Keep the TTL short: pods are ephemeral, so cached addresses soon become stale.
    private const byte TimeToLiveSeconds = 5;

    /// <summary>The response code for an unsupported query, or null if the query is served.</summary>
    public DnsRcode? Rejection { get; init; }

    /// <summary>The UDP payload size in the query's OPT record (RFC 6891), or null if it has none.</summary>
    public int? EdnsSizeBytes { get; init; }

    /// <summary>The largest response that the client accepts over UDP.</summary>
    public int DatagramSizeBytes => Math.Clamp(EdnsSizeBytes ?? 0, PlainSizeMaxBytes, DatagramSizeMaxBytes);

    /// <returns>
    /// Null if the message is shorter than a header or is itself a response. Such messages are dropped.
    /// </returns>
    public static DnsQuery? Read(ReadOnlySpan<byte> message)
    {
        if (message.Length < HeaderBytes || (message[2] & IsResponse) != 0) return null;
        var question = ReadQuestion(message) ?? new("", 0, message[..HeaderBytes].ToArray())
        {
            Rejection = DnsRcode.FormatError,
        };

        // OPT: the root name, its type, the payload size in place of the class, and the version within the TTL.
        if (question.Head.Length > HeaderBytes && message[6..HeaderBytes] is [0, 0, 0, 0, 0, > 0]
            && message[question.Head.Length..] is [0, 0, (byte)RecordType.Opt, var high, var low, _, var version, ..])
        {
            question = question with
            {
                EdnsSizeBytes = high << 8 | low,
                Rejection = version == 0 ? question.Rejection : DnsRcode.BadVersion,
            };
        }

        return (message[2] & Opcode) == 0 ? question : question with { Rejection = DnsRcode.NotImplemented };
    }

    /// <summary>Builds a recursive query with a random ID.</summary>
    public static byte[] NewQuery(string name, RecordType type) =>
    [
        .. RandomNumberGenerator.GetBytes(2), RecursionDesired, 0, 0, 1, 0, 0, 0, 0, 0, 0,
        .. DnsRecord.Encode(name), (byte)((int)type >> 8), (byte)type, 0, InternetClass,
    ];

    /// <summary>Builds the response.</summary>
    /// <param name="records">The answer records. Those after a CNAME belong to its target.</param>
    /// <param name="sizeMaxBytes">
    /// A longer response is truncated and has the TC bit set, so the client retries over TCP.
    /// </param>
    /// <param name="authority">The zone's SOA record, for a negative response (RFC 2308).</param>
    public byte[] BuildResponse(DnsRcode code, IEnumerable<DnsRecord> records, int sizeMaxBytes,
        (string Zone, DnsRecord Soa)? authority = null)
    {
        List<byte> bytes = [.. Head];
        var flags = IsResponse | Head[2] & (Opcode | RecursionDesired)
            | (code is DnsRcode.Found or DnsRcode.NoSuchName ? IsAuthoritative : 0);
        byte[] opt = EdnsSizeBytes is null ? []
            : [0, 0, (byte)RecordType.Opt, DatagramSizeMaxBytes >> 8, 0, (byte)((int)code >> 4), 0, 0, 0, 0, 0];
        bool TryAppend(byte[] owner, DnsRecord record)
        {
            byte[] encoded =
            [
                .. owner, (byte)((int)record.Type >> 8), (byte)record.Type, 0, InternetClass, 0, 0, 0,
                TimeToLiveSeconds, (byte)(record.Data.Length >> 8), (byte)record.Data.Length, .. record.Data,
            ];
            if (bytes.Count + encoded.Length + opt.Length > sizeMaxBytes) flags |= IsTruncated;
            else bytes.AddRange(encoded);
            return (flags & IsTruncated) == 0;
        }

        // A compression pointer to the name in the question.
        byte[] name = [0xc0, HeaderBytes];
        var count = 0;
        foreach (var record in records)
        {
            if (!TryAppend(name, record)) break;
            count++;
            if (record.Type == RecordType.Cname) name = record.Data;
        }

        var hasSoa = (flags & IsTruncated) == 0 && authority is var (zone, soa)
            && TryAppend(DnsRecord.Encode(zone), soa);
        byte[] response = [.. bytes, .. opt];
        response[2] = (byte)flags;
        response[3] = (byte)(RecursionAvailable | (int)code & 15);
        ReadOnlySpan<int> counts = [Head.Length > HeaderBytes ? 1 : 0, count, hasSoa ? 1 : 0, opt.Length > 0 ? 1 : 0];
        for (var section = 0; section < counts.Length; section++)
        {
            BinaryPrimitives.WriteUInt16BigEndian(response.AsSpan(4 + 2 * section), (ushort)counts[section]);
        }

        return response;
    }

    private static DnsQuery? ReadQuestion(ReadOnlySpan<byte> message)
    {
        if (message.Length == HeaderBytes || BinaryPrimitives.ReadUInt16BigEndian(message[4..]) != 1) return null;
        var labels = new List<string>();
        var at = HeaderBytes;
        for (int length; (length = message[at++]) != 0; at += length)
        {
            if (length > LabelBytesMax || at + length >= Math.Min(message.Length, HeaderBytes + NameBytesMax))
            {
                return null;
            }

            labels.Add(Encoding.ASCII.GetString(message.Slice(at, length)).ToLowerInvariant());
        }

        if (at + TypeAndClassBytes > message.Length) return null;
        var type = (RecordType)BinaryPrimitives.ReadUInt16BigEndian(message[at..]);
        var isServed = message.Slice(at + 2, 2) is [0, InternetClass or AnyClass]
            && type is not (RecordType.Axfr or RecordType.Ixfr);
        return new(string.Join('.', labels), type, message[..(at + TypeAndClassBytes)].ToArray())
        {
            Rejection = isServed ? null : DnsRcode.Refused,
        };
    }
}
