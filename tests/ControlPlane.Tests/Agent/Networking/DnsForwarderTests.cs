using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Networking.Dns;
using ControlPlane.Harness;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Networking;

public sealed class DnsForwarderTests : IDisposable
{
    private static readonly byte[] Query = DnsQuery.NewQuery("example.test", RecordType.A);

    private readonly UdpClient _first = new(new IPEndPoint(IPAddress.Loopback, 0));
    private readonly UdpClient _second = new(new IPEndPoint(IPAddress.Loopback, 0));
    private readonly FakeTimeProvider _time = new();
    private readonly DnsForwarder _forwarder;

    public DnsForwarderTests() => _forwarder =
        new(() => [(IPEndPoint)_first.Client.LocalEndPoint!, (IPEndPoint)_second.Client.LocalEndPoint!], _time);

    public void Dispose()
    {
        _first.Dispose();
        _second.Dispose();
    }

    [Theory]
    [InlineData(DnsRcode.ServerFailure, DnsRcode.Found)]
    [InlineData(DnsRcode.Refused, DnsRcode.NoSuchName)]
    [InlineData(DnsRcode.ServerFailure, DnsRcode.Refused)]
    public async Task After_an_error_the_next_server_decides(object first, object second)
    {
        var lookup = LookUpAsync();
        await RespondAsync(_first, (DnsRcode)first);
        await RespondAsync(_second, (DnsRcode)second);
        Assert.Equal(second, await lookup);
    }

    [Fact]
    public async Task A_silent_server_delays_one_lookup_and_is_first_again_once_it_responds()
    {
        var delayed = LookUpAsync();
        await _first.ReceiveAsync().OrTimeoutAsync();
        _time.Advance(TimeSpan.FromSeconds(2));
        await RespondAsync(_second, DnsRcode.NoSuchName);
        Assert.Equal(DnsRcode.NoSuchName, await delayed);

        // The clock stands still from here on.
        var prompt = LookUpAsync();
        await RespondAsync(_second, DnsRcode.NoSuchName);
        Assert.Equal(DnsRcode.NoSuchName, await prompt);

        await RespondAsync(_first, DnsRcode.Found);
        var firstResponse = RespondAsync(_first, DnsRcode.Found);
        var secondResponse = RespondAsync(_second, DnsRcode.NoSuchName);
        await Eventually.BecomesAsync(RaceAsync, code => code == DnsRcode.Found);

        async Task<DnsRcode> RaceAsync()
        {
            var code = await LookUpAsync();
            if (code == DnsRcode.Found) return code;
            await secondResponse;
            secondResponse = RespondAsync(_second, DnsRcode.NoSuchName);
            return code;
        }

        await firstResponse;
    }

    private static async Task RespondAsync(UdpClient server, DnsRcode code)
    {
        var query = await server.ReceiveAsync().OrTimeoutAsync();
        await server.SendAsync(DnsQuery.Read(query.Buffer)!.BuildResponse(code, [], 512), query.RemoteEndPoint);
    }

    private async Task<DnsRcode> LookUpAsync()
    {
        var response = await _forwarder.ForwardAsync(Query, isTcp: false, default).OrTimeoutAsync();
        return (DnsRcode)(response![3] & 15);
    }
}
