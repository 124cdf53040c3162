using System.Buffers.Binary;

namespace ControlPlane.Agent.Networking.Dns;

/// <summary>
/// The answer section of an upstream response, with names decompressed so that the records can be copied into another
/// message.
/// </summary>
internal sealed record DnsResponse(DnsRcode Code, bool IsTruncated, List<DnsRecord> Records)
{
    private const int NameBytesMax = 255;

    /// <returns>Null if the message is malformed or does not match the query.</returns>
    public static DnsResponse? Read(byte[] message, byte[] query)
    {
        if (message.Length < query.Length || !message.AsSpan().StartsWith(query.AsSpan(0, 2))) return null;
        var response = new DnsResponse((DnsRcode)(message[3] & 15), (message[2] & 2) != 0, []);
        if (response.IsTruncated) return response;

        // The query consists of only a header and a question, which the response repeats.
        var at = query.Length;
        for (int count = BinaryPrimitives.ReadUInt16BigEndian(message.AsSpan(6)); count > 0; count--)
        {
            const int fixedBytes = 10;
            if (!TryReadName(message, ref at, []) || at + fixedBytes > message.Length) return null;
            var type = (RecordType)BinaryPrimitives.ReadUInt16BigEndian(message.AsSpan(at));
            var end = at + fixedBytes + BinaryPrimitives.ReadUInt16BigEndian(message.AsSpan(at + 8));
            at += fixedBytes;

            // Only these types may have compressed names (RFC 3597, section 4).
            var (prefixBytes, nameCount) = type switch
            {
                RecordType.Ns or RecordType.Cname or RecordType.Ptr => (0, 1),
                RecordType.Soa => (0, 2),
                RecordType.Mx => (2, 1),
                RecordType.Srv => (6, 1),
                _ => (0, 0),
            };
            if (end > message.Length || at + prefixBytes > end) return null;
            List<byte> data = [.. message.AsSpan(at, prefixBytes)];
            for (at += prefixBytes; nameCount > 0; nameCount--)
            {
                if (!TryReadName(message, ref at, data) || at > end) return null;
            }

            // Drop a DNAME: the CNAME that follows is equivalent, and its owner is the queried name.
            if (type != RecordType.Dname) response.Records.Add(new(type, [.. data, .. message[at..end]]));
            at = end;
        }

        return response;
    }

    private static bool TryReadName(byte[] message, ref int at, List<byte> into)
    {
        var next = at;
        var isBehindPointer = false;
        var start = into.Count;
        while (next < message.Length && into.Count - start < NameBytesMax)
        {
            int length = message[next];
            if (length >= 0xc0)
            {
                // Pointers must point backward and labels count against the limit, so this loop terminates.
                if (next + 1 == message.Length) return false;
                var target = (length & 0x3f) << 8 | message[next + 1];
                if (target >= next) return false;
                if (!isBehindPointer) at = next + 2;
                next = target;
                isBehindPointer = true;
                continue;
            }

            if (length > 63 || next + 1 + length > message.Length) return false;
            into.AddRange(message.AsSpan(next, 1 + length));
            next += 1 + length;
            if (!isBehindPointer) at = next;
            if (length == 0) return true;
        }

        return false;
    }
}
