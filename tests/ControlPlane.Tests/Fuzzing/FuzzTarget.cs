using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Agent.Networking.Dns;
using ControlPlane.Api.Expressions;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Spdy;
using ControlPlane.Client.Yaml;
using ControlPlane.Harness;
using ControlPlane.Images.Layers;
using ControlPlane.IngressProxy.Listeners;
using ControlPlane.Tests.ApiServer.Spdy;
using ControlPlane.Tests.IngressProxy;

namespace ControlPlane.Tests.Fuzzing;

/// <summary>A parser, with valid inputs for it.</summary>
/// <param name="Parse">Returns whether it accepts an input.</param>
/// <param name="IsRejection">Matches the exceptions that it documents. Any other one is a crash.</param>
internal sealed record FuzzTarget(
    List<byte[]> Samples, string[] Tokens, Func<byte[], bool> Parse, Func<Exception, bool> IsRejection)
{
    private const int BlockBytes = 512;

    private static IEnumerable<string> Examples =>
        Repository.Files("manifests/examples", ".yaml").Concat(Repository.Files("manifests/templates", ".yaml"))
            .Select(Repository.Read);

    public static FuzzTarget Named(string name) => name switch
    {
        "tar" => Tar(),
        "dns" => Dns(),
        "protobuf" => Protobuf(),
        "crd" => Definition(),
        "cel" => Cel(),
        "spdy" => Spdy(),
        "proxy" => Proxy(),
        _ => Yaml(),
    };

    private static FuzzTarget Proxy()
    {
        var samples = ProxyProtocolTests.Headers.Select(one => Encoding.Latin1.GetBytes($"{one.Header}GET / HTTP/1.1"));
        return new([.. samples], [" ", "\r\n", "\n", ":", ".", "TCP4", "TCP6", "UNKNOWN", "65536"], input =>
        {
            var header = ProxyHeader.Parse(input);
            Assert.True(header.State != ProxyHeaderState.Incomplete || input.Length < ProxyHeader.SizeMaxBytes);
            if (header.State != ProxyHeaderState.Valid) return false;

            // The visitor's bytes, which follow the header, have no effect on it.
            Assert.Equal(header, ProxyHeader.Parse(input.AsSpan(0, header.SizeBytes)));
            return true;
        }, _ => false);
    }

    private static FuzzTarget Tar()
    {
        var file = TarEntry('0', "content");
        byte[] sparse = TarEntry('S', "ab");
        Encoding.ASCII.GetBytes("00000000004\000000000002\0").CopyTo(sparse, 386);
        "00000000010"u8.CopyTo(sparse.AsSpan(483));
        List<byte[]> samples =
        [
            [.. TarEntry('5'), .. file, .. TarEntry('1'), .. TarEntry('3')], sparse,
            [.. TarEntry('L', "long/name\0"), .. TarEntry('K', "target\0"), .. TarEntry('2')],
            [.. Pax("path=a/b", "size=0000000000000000007", "mtime=1700000000.123456789", "uid=70000",
                "SCHILY.xattr.user.a=b"), .. file],
            [.. Pax("GNU.sparse.size=20", "GNU.sparse.map=0,3,0000000000000000010,4"), .. file],
            [.. Pax("GNU.sparse.size=20", "GNU.sparse.offset=3", "GNU.sparse.numbytes=7"), .. file],
            [.. Pax("GNU.sparse.major=1", "GNU.sparse.realsize=9"),
                .. TarEntry('0', "1\n4\n2\n".PadRight(BlockBytes, '\0') + "ab")],
        ];
        return new(samples, ["x", "g", "S", "L", "=", "\n", ",", ".", "-", " "], input =>
        {
            // Otherwise nearly every edit would stop at the checksum.
            foreach (var at in Enumerable.Range(0, input.Length / BlockBytes).Select(index => index * BlockBytes))
            {
                if (!input.AsSpan(at + 148).StartsWith("        "u8)) continue;
                var sum = input.Skip(at).Take(BlockBytes).Sum(one => one);
                Encoding.ASCII.GetBytes($"{Octal(sum, 6)}\0").CopyTo(input, at + 148);
            }

            var reader = new LayerReader(new MemoryStream(input));
            var buffer = new byte[BlockBytes];
            while (reader.Next() is { } entry) Assert.InRange(reader.Read(buffer), 0, entry.SizeBytes);
            return true;
        }, error => error is InvalidDataException);

        static byte[] Pax(params string[] records) =>
            TarEntry('x', string.Concat(records.Select(record => $"{record.Length + 4} {record}\n")));
    }

    private static byte[] TarEntry(char type, string content = "")
    {
        var header = "a/name".PadRight(100, '\0') + "0000644\00000001\00000002\0"
            + $"{Octal(content.Length, 11)}\014000000000\0        {type}" + "link".PadRight(100, '\0') + "ustar\000";
        return Encoding.ASCII.GetBytes(Padded(header) + Padded(content));

        static string Padded(string text) => text + new string('\0', -text.Length & (BlockBytes - 1));
    }

    private static string Octal(int number, int digits) => Convert.ToString(number, 8).PadLeft(digits, '0');

    private static FuzzTarget Dns()
    {
        DnsRecord[] records =
            [DnsRecord.Cname("a.example"), DnsRecord.Address(IPAddress.Loopback), DnsRecord.Srv(80, "b.example")];
        var query = DnsQuery.NewQuery("web.default.svc.cluster.local", RecordType.Srv);
        // The ID is random.
        query[0] = query[1] = 1;
        byte[] extended = [.. query[..11], 1, .. query[12..], 0, 0, 41, 16, 0, 0, 0, 0, 0, 0, 0];
        return new([query, extended, Respond(query)!, Respond(extended)!], ["?", "@", "."],
            input => Respond(input) is not null | DnsResponse.Read(input, query) is not null, _ => false);

        byte[]? Respond(byte[] message) => DnsQuery.Read(message) is not { } read ? null : read.BuildResponse(
            read.Rejection ?? default, read.Rejection is null ? records : [], read.DatagramSizeBytes);
    }

    private static FuzzTarget Protobuf()
    {
        const string Rare = """
            {apiVersion: apps/v1, kind: ControllerRevision, revision: 1, data: {a: [1.5, b], c: d}, metadata: {
              creationTimestamp: "2026-01-01T00:00:00Z", managedFields: [{fieldsV1: {"f:a": {}, "f:b": {}}}]}}
            ---
            {apiVersion: coordination.k8s.io/v1, kind: Lease, spec: {renewTime: "2026-01-01T00:00:00.123456Z"}}
            """;
        var samples = Examples.Append(Rare).SelectMany(text => YamlDocuments.Read(text, "sample"))
            .Select(document => ProtobufTranscoder.TryEncode(document.Root.AsObject())).OfType<byte[]>();
        return new([.. samples], [], input => ProtobufTranscoder.Decode(input).ToJsonString().Length > 0,
            error => error is ApiException { Status.Code: < 500 });
    }

    // What is decoded must also be readable as JSON, and be served in protobuf again.
    private static FuzzTarget Definition()
    {
        var samples = Enumerable.Range(0, 6).Select(seed => RandomDefinitions.Create(seed, depth: 1))
            .Append(RandomDefinitions.Around("refs", RandomDefinitions.UnsupportedKeywords()))
            .Select(definition => ProtobufTranscoder.TryEncode(definition)!);
        return new([.. samples], [], input =>
        {
            var decoded = ProtobufTranscoder.Decode(input);
            Assert.NotNull(ProtobufTranscoder.TryEncode(JsonNode.Parse(decoded.ToJsonString())!.AsObject()));
            return true;
        }, error => error is ApiException { Status.Code: < 500 });
    }

    private static FuzzTarget Cel()
    {
        var samples = Repository.Read("tests/ControlPlane.Tests/Api/Expressions/language.txt").Split('\n')
            .Where(line => line is [not '#', ..] && !line.Contains(" ?? "))
            .Select(line => line.Split([" =>", " !! "], StringSplitOptions.None)[0]).ToList();
        var words = samples.SelectMany(line => Regex.Matches(line, @"[a-zA-Z]{4,}|\W"), (_, word) => word.Value);
        string[] tokens = [.. words.Distinct(), "dyn(1)", "dyn('')", "dyn([])", "dyn(null)", @"\ud800", "(0.0/0.0)"];
        return new(samples.ConvertAll(Encoding.UTF8.GetBytes), tokens, input =>
        {
            var text = Encoding.UTF8.GetString(input);
            Expression.Compile(text, [], out var fault)?.Run(new(100_000));
            return fault?.Locate(text) is null;
        }, _ => false);
    }

    private static FuzzTarget Spdy()
    {
        // Stored deflate blocks, so that edits reach the parser of the headers.
        const string Plain = "7801" + "000e00f1ff" + "00000001" + "0000000161" + "0000000162" + "000000ffff";
        var rest = Frame("0000000100", "6869") + Frame("8003000600", "00000007") + Frame("0000000101", "21")
            + Frame("8003000900", "0000000100001000") + Frame("8003000300", "0000000100000005")
            + Frame("8003000700", "0000000000000000");
        string[] samples =
        [
            Open(1, SpdyTests.First) + Open(3, SpdyTests.Second) + rest,
            Open(1, Plain) + Frame("8003000800", "00000001" + Plain[4..]) + rest,
        ];
        return new([.. samples.Select(Convert.FromHexString)], [], input => ServeAsync(input).GetAwaiter().GetResult(),
            error => error is InvalidDataException or IOException);

        static string Frame(string head, string content) => $"{head}{content.Length / 2:x6}{content}";

        static string Open(int id, string headers) => Frame("8003000100", $"{id:x8}000000000000{headers}");
    }

    private static async Task<bool> ServeAsync(byte[] input)
    {
        await using var connection = new SpdyConnection(new SpdyTests.Wire(input));
        List<Task> tasks = [connection.RunAsync(CancellationToken.None)];
        await foreach (var stream in connection.Opened.ReadAllAsync()) tasks.Add(DrainAsync(stream));
        await Task.WhenAll(tasks);
        return true;

        static async Task DrainAsync(SpdyStream stream)
        {
            while (await stream.ReadAsync(CancellationToken.None) is { } part) Assert.NotEmpty(part);
        }
    }

    private static FuzzTarget Yaml()
    {
        string[] samples =
        [
            .. Examples.Where(text => text.Length < 400),
            "%YAML 1.1\n%TAG !e! tag:a,2000:\n---\na: &a {b: [0x1f, 1e3, ~]}\nc: {<<: [*a], ? d : !e!f%41 g}\n...\n",
            "- |+2\n   a\n\n- >-\n  b\n- !!binary YQ==\n- !!float 1\n- \"\\u00e9\\U0001F600\\x41\"\n- 'c''d'\n",
            """{"a": [1.5e3, null, "\ud83d\ude00"], "b": {"\u0063": true}} {"d": -0}""",
        ];
        string[] tokens =
            [.. "[ ] { } , \" ' \\ \t \r \n & *a ! !!int | > # % <<: \n--- \uFEFF \u0085".Split(' '), "- ", ": ", "? "];
        return new([.. samples.Select(Encoding.UTF8.GetBytes)], tokens, input =>
            YamlDocuments.Read(input, "input").All(document => document.Root.ToJsonString().Length > 0),
            error => error is ManifestException);
    }
}
