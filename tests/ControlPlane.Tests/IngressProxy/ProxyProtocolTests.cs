using System.IO.Pipelines;
using System.Net;
using System.Text;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Harness;
using ControlPlane.IngressProxy.Listeners;
using ControlPlane.IngressProxy.Messages;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.IngressProxy;

public sealed class ProxyProtocolTests
{
    private const string Visitor = "PROXY TCP4 192.0.2.1 10.0.0.1 4660 80\r\n";
    private const string Stranger = "PROXY TCP4 198.51.100.4 10.0.0.1 4660 80\r\n";
    private const string Cdn = "PROXY TCP4 203.0.113.9 10.0.0.1 4660 80\r\n";

    /// <summary>Valid headers in Latin-1.</summary>
    internal static readonly (string Header, string? Source)[] Headers =
    [
        (Visitor, "192.0.2.1:4660"),
        ("PROXY TCP6 2001:db8::1 10.0.0.1 5 80\r\n", "[2001:db8::1]:5"),
        ("PROXY TCP6 2001:db8::1 ::ffff:10.0.0.1 65535 443\r\n", "[2001:db8::1]:65535"),
        ("PROXY UNKNOWN\r\n", null),
        ("PROXY UNKNOWN 192.0.2.1 10.0.0.1 1 2\r\n", null),
        (Binary("21 11 000c c0000201 0a000001 1234 0050"), "192.0.2.1:4660"),
        (Binary("21 11 0011 c0000201 0a000001 1234 0050 04 0002 0000"), "192.0.2.1:4660"),
        (Binary($"21 21 0024 20010db8{1:x24} {1:x32} 1234 0050"), "[2001:db8::1]:4660"),
        (Binary("20 11 000c c0000201 0a000001 1234 0050"), null),
        (Binary("21 00 0000"), null),
    ];

    [Fact]
    public async Task Only_the_header_is_consumed_wherever_the_packets_are_split()
    {
        foreach (var (header, source) in Headers.Append(("", null)))
        {
            var bytes = Encoding.Latin1.GetBytes($"{header}PROPFIND");
            for (var split = 0; split < Math.Max(header.Length, 4); split++)
            {
                var pipe = new TestPipe();
                await pipe.Output.WriteAsync(bytes.AsMemory(0, split), TestContext.Current.CancellationToken);
                var serving = ServeAsync(pipe, TimeProvider.System);
                await pipe.Output.WriteAsync(bytes.AsMemory(split), TestContext.Current.CancellationToken);
                Assert.Equal($"{source} PROPFIND", await serving);
            }
        }
    }

    [Fact]
    public void A_malformed_or_oversized_header_is_invalid()
    {
        string[] headers =
        [
            "PROXY \r\n", Visitor.Replace("\r", ""), Visitor.Replace("TCP4", "TCP6"), Visitor.Replace("4660", "65536"),
            Visitor.Replace("192.0.2.1", "192.1"), Visitor.Replace(" 80", ""), "PROXY UNKNOWN".PadRight(107),
            Binary("31 11 0000"), Binary("22 11 0000"), Binary("21 41 0000"), Binary("21 11 0004 c0000201"),
            Binary("21 11 0ff1"),
        ];
        Assert.All(headers, header =>
            Assert.Equal(ProxyHeaderState.Invalid, ProxyHeader.Parse(Encoding.Latin1.GetBytes(header)).State));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_header_that_is_late_or_cut_off_closes_the_connection(bool isLate)
    {
        var time = new FakeTimeProvider();
        var pipe = new TestPipe();
        await pipe.Output.WriteAsync("PROXY TCP4"u8.ToArray(), TestContext.Current.CancellationToken);
        var serving = ServeAsync(pipe, time);
        Assert.False(serving.IsCompleted);
        if (isLate) time.Advance(ProxyLimits.HandshakeTimeout);
        else await pipe.Output.CompleteAsync();
        Assert.Null(await serving);
    }

    // Every request claims to be forwarded for the visitor, and the balancer is also listed as a trusted proxy.
    [Theory]
    [InlineData("127.0.0.1/32", Visitor, "200")]
    [InlineData("127.0.0.1/32", Cdn, "200")]
    [InlineData("127.0.0.1/32", Stranger, "403")]
    [InlineData("127.0.0.1/32", Stranger + Visitor, "400")]
    [InlineData("127.0.0.1/32", "PROXY UNKNOWN\r\n", "403")]
    [InlineData("127.0.0.1/32", "", "400")]
    [InlineData("10.0.0.0/24", Visitor, "400")]
    public async Task An_allowlist_sees_only_what_a_listed_balancer_names(string balancer, string header, string status)
    {
        await using var stage = await RuleStage.StartAsync();
        stage.Route([RuleStage.IngressOf("a.test", "/", "allowlist-source-range=192.0.2.1")]);
        var range = IPNetwork.Parse(balancer);
        stage.Forwarder.Forwarded = new([range, IPNetwork.Parse("203.0.113.0/24")], [range]);
        using var client = await RawPeer.ConnectAsync(stage.Address);
        await client.SendAsync($"{header}GET / HTTP/1.1\r\nHost: a.test\r\nX-Forwarded-For: 192.0.2.1\r\n\r\n");
        Assert.StartsWith($"HTTP/1.1 {status} ", await client.ReadHeadAsync());
    }

    [Theory]
    [InlineData("GET / HTTP/1.1", "400")]
    [InlineData(Visitor + "GET / HTTP/1.1", "200")]
    [InlineData("PROXY UNKNOWN\r\nGET / HTTP/1.1", "200")]
    [InlineData($"GET / HTTP/1.1\r\n{RouteProbe.Header}: a", "200")]
    [InlineData($"DELETE / HTTP/1.1\r\n{RouteProbe.Header}: a", "400")]
    public async Task A_listed_balancer_without_a_header_gets_only_checks(string start, string status)
    {
        await using var stage = await RuleStage.StartAsync();
        stage.Route([RuleStage.IngressOf("a.test", "/")]);
        stage.Forwarder.Forwarded = new([], [IPNetwork.Parse("127.0.0.1/32")]);
        using var client = await RawPeer.ConnectAsync(stage.Address);
        await client.SendAsync($"{start}\r\nHost: a.test\r\n\r\n");
        Assert.StartsWith($"HTTP/1.1 {status} ", await client.ReadHeadAsync());
    }

    private static string Binary(string hex) =>
        "\r\n\r\n\0\r\nQUIT\n" + Encoding.Latin1.GetString(Convert.FromHexString(hex.Replace(" ", "")));

    // Returns the peer and the bytes that the next middleware gets, or null if it is not called.
    private static async Task<string?> ServeAsync(TestPipe pipe, TimeProvider time)
    {
        string? seen = null;
        await using var connection = new DefaultConnectionContext { Transport = pipe };
        await ProxyProtocol.ServeAsync(connection, async _ =>
        {
            var rest = await pipe.Input.ReadAsync();
            seen = $"{connection.RemoteEndPoint} {Encoding.Latin1.GetString(rest.Buffer)}";
        }, time).OrTimeoutAsync();
        return seen;
    }

    private sealed class TestPipe : IDuplexPipe
    {
        private readonly Pipe _pipe = new();

        public PipeReader Input => _pipe.Reader;

        public PipeWriter Output => _pipe.Writer;
    }
}
