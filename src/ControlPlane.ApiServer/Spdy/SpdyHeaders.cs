using System.Buffers.Binary;
using System.IO.Compression;
using System.Text;

namespace ControlPlane.ApiServer.Spdy;

/// <summary>
/// Decompresses the header blocks of one connection. They form a single zlib stream with a preset dictionary, so they
/// must be read in order.
/// </summary>
internal sealed class SpdyHeaders : IDisposable
{
    // Real header blocks are tiny. The limit protects against decompression bombs.
    private const int SizeMaxBytes = 16 * 1024;

    private const int DictionaryFlag = 0x20;

    private static readonly byte[] Dictionary = MakeDictionary();

    private readonly Blocks _blocks = new();
    private readonly DeflateStream _inflated;
    private bool _isStarted;

    public SpdyHeaders() => _inflated = new(_blocks, CompressionMode.Decompress);

    /// <summary>Decodes the next header block. Names are lower case.</summary>
    /// <exception cref="InvalidDataException">The block is corrupt or too large.</exception>
    public Dictionary<string, string> Read(ReadOnlySpan<byte> block)
    {
        _blocks.Add(_isStarted ? block.ToArray() : Start(block));
        _isStarted = true;
        var bytes = new byte[SizeMaxBytes];
        var length = 0;
        for (int count; (count = _inflated.Read(bytes.AsSpan(length))) > 0;) length += count;
        if (length == SizeMaxBytes) throw new InvalidDataException($"headers of more than {SizeMaxBytes} bytes");
        return Parse(bytes.AsSpan(0, length));
    }

    public void Dispose() => _inflated.Dispose();

    // DeflateStream has no preset dictionary support, so feed the dictionary as a stored block before the first real
    // one.
    private byte[] Start(ReadOnlySpan<byte> block)
    {
        const int headSizeBytes = 2, checksumSizeBytes = 4;
        if (block.Length < headSizeBytes + checksumSizeBytes) throw new InvalidDataException("headers without a head");
        var hasDictionary = (block[1] & DictionaryFlag) != 0;
        var content = block[(headSizeBytes + (hasDictionary ? checksumSizeBytes : 0))..];
        if (!hasDictionary) return content.ToArray();
        var length = (ushort)Dictionary.Length;
        byte[] stored = [0, 0, 0, 0, 0, .. Dictionary];
        BinaryPrimitives.WriteUInt16LittleEndian(stored.AsSpan(1), length);
        BinaryPrimitives.WriteUInt16LittleEndian(stored.AsSpan(3), (ushort)~length);
        _blocks.Add(stored);
        _inflated.ReadExactly(new byte[length]);
        return content.ToArray();
    }

    private static Dictionary<string, string> Parse(ReadOnlySpan<byte> bytes)
    {
        var headers = new Dictionary<string, string>(StringComparer.Ordinal);
        var count = Number(ref bytes);
        for (var i = 0u; i < count; i++) headers[Text(ref bytes)] = Text(ref bytes);
        return headers;

        static uint Number(ref ReadOnlySpan<byte> rest)
        {
            if (rest.Length < sizeof(uint)) throw new InvalidDataException("headers that end too early");
            var number = BinaryPrimitives.ReadUInt32BigEndian(rest);
            rest = rest[sizeof(uint)..];
            return number;
        }

        static string Text(ref ReadOnlySpan<byte> rest)
        {
            var length = Number(ref rest);
            if (length > rest.Length) throw new InvalidDataException("headers that end too early");
            var text = Encoding.UTF8.GetString(rest[..(int)length]);
            rest = rest[(int)length..];
            return text;
        }
    }

    /// <summary>Builds the SPDY/3 dictionary: length-prefixed words followed by plain text.</summary>
    private static byte[] MakeDictionary()
    {
        const string words = "options head post put delete trace accept accept-charset accept-encoding accept-language "
            + "accept-ranges age allow authorization cache-control connection content-base content-encoding "
            + "content-language content-length content-location content-md5 content-range content-type date etag "
            + "expect expires from host if-match if-modified-since if-none-match if-range if-unmodified-since "
            + "last-modified location max-forwards pragma proxy-authenticate proxy-authorization range referer "
            + "retry-after server te trailer transfer-encoding upgrade user-agent vary via warning www-authenticate "
            + "method get status 200_OK version HTTP/1.1 url public set-cookie keep-alive origin";
        const string text = "100101201202205206300302303304305306307402405406407408409410411412413414415416417502504505"
            + "203 Non-Authoritative Information204 No Content301 Moved Permanently400 Bad Request401 Unauthorized"
            + "403 Forbidden404 Not Found500 Internal Server Error501 Not Implemented503 Service Unavailable"
            + "Jan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec 00:00:00 Mon, Tue, Wed, Thu, Fri, Sat, Sun, GMT"
            + "chunked,text/html,image/png,image/jpg,image/gif,application/xml,application/xhtml+xml,text/plain,"
            + "text/javascript,publicprivatemax-age=gzip,deflate,sdchcharset=utf-8charset=iso-8859-1,utf-,*,enq=0.";
        var bytes = new List<byte>();
        foreach (var word in words.Split(' '))
        {
            bytes.AddRange([0, 0, 0, (byte)word.Length, .. Encoding.ASCII.GetBytes(word.Replace('_', ' '))]);
        }

        bytes.AddRange(Encoding.ASCII.GetBytes(text));
        return [.. bytes];
    }

    /// <summary>
    /// Feeds the compressed blocks to the decompressor. The end of a block is not the end of the stream.
    /// </summary>
    private sealed class Blocks : SequentialStream
    {
        private ReadOnlyMemory<byte> _rest;

        public override bool CanRead => true;

        public void Add(byte[] block) => _rest = block;

        public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

        public override int Read(Span<byte> buffer)
        {
            var count = Math.Min(buffer.Length, _rest.Length);
            _rest.Span[..count].CopyTo(buffer);
            _rest = _rest[count..];
            return count;
        }
    }
}
