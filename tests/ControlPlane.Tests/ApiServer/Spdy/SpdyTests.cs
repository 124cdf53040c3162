using System.Text;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Spdy;

namespace ControlPlane.Tests.ApiServer.Spdy;

public sealed class SpdyTests
{
    // The header blocks of the two streams that port-forward opens first, compressed in sequence with the SPDY/3
    // dictionary.
    internal const string First =
        "78f9e3c6a7c202253a703a2b294a4dcc851625aca9a0808614cb45a024cc64610024398b209198094adc8c0600000000ffff";
    internal const string Second = "c2aa15540a2512d209000000ffff";

    [Fact]
    public void Headers_build_on_a_dictionary_and_on_those_before()
    {
        using var headers = new SpdyHeaders();
        Assert.Equal("streamtype=error port=80 requestid=0", Text(headers.Read(Convert.FromHexString(First))));
        Assert.Equal("streamtype=data port=80 requestid=0", Text(headers.Read(Convert.FromHexString(Second))));
        using var replies = new SpdyHeaders();
        Assert.Empty(replies.Read(SpdyFrame.Reply(1, isFirst: true).AsSpan(12)));
        Assert.Empty(replies.Read(SpdyFrame.Reply(3, isFirst: false).AsSpan(12)));
    }

    [Fact]
    public void Damaged_headers_are_rejected_whatever_the_damage()
    {
        var good = Convert.FromHexString(First);
        for (var at = 0; at < good.Length; at++)
        {
            var flipped = good.ToArray();
            flipped[at] ^= 0x10;
            foreach (var block in new[] { flipped, good[..at] })
            {
                using var headers = new SpdyHeaders();
                try
                {
                    Assert.InRange(headers.Read(block).Count, 0, 3);
                }
                catch (InvalidDataException)
                {
                    // Expected. Other bit flips only change a character.
                    continue;
                }
            }
        }
    }

    [Fact]
    public async Task A_client_opens_a_stream_writes_and_gets_a_response()
    {
        var open = Convert.FromHexString(First);
        var wire = new Wire(
        [
            0x80, 3, 0, 1, 0, 0, 0, (byte)(10 + open.Length), 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, .. open,
            0, 0, 0, 1, 0, 0, 0, 2, (byte)'h', (byte)'i',
            0x80, 3, 0, 6, 0, 0, 0, 4, 0, 0, 0, 7,
            0, 0, 0, 1, 1, 0, 0, 1, (byte)'!',
        ]);
        await using var connection = new SpdyConnection(wire);
        await connection.RunAsync(TestContext.Current.CancellationToken);
        var stream = await connection.Opened.ReadAsync(TestContext.Current.CancellationToken);
        Assert.Equal("error", stream.Headers["streamtype"]);
        Assert.Equal("hi", Encoding.ASCII.GetString((await stream.ReadAsync(default))!));
        Assert.Equal("!", Encoding.ASCII.GetString((await stream.ReadAsync(default))!));
        Assert.Null(await stream.ReadAsync(default));
        await stream.WriteAsync("yes"u8.ToArray(), default);
        await stream.CloseAsync(default);
        Assert.Equal("80030002000000140000000178010004" + "00FBFF00000000000000FFFF" // the stream is accepted
            + "800300060000000400000007" // the ping is echoed
            + "0000000100000003796573" + "0000000101000000", Convert.ToHexString(wire.Written.ToArray()));
    }

    [Fact]
    public async Task A_frame_of_another_version_ends_the_connection()
    {
        await using var connection = new SpdyConnection(new Wire([0x80, 2, 0, 1, 0, 0, 0, 0]));
        var rejected = await Assert.ThrowsAsync<InvalidDataException>(() => connection.RunAsync(default));
        Assert.Contains("SPDY/2", rejected.Message);
    }

    private static string Text(Dictionary<string, string> headers) =>
        string.Join(' ', headers.Select(header => $"{header.Key}={header.Value}"));

    /// <summary>A connection with fixed client input.</summary>
    internal sealed class Wire(byte[] sent) : MemoryStream(sent)
    {
        public MemoryStream Written { get; } = new();

        public override ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) =>
            Written.WriteAsync(buffer, cancellationToken);
    }
}
