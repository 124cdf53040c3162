using System.Net;
using System.Net.Sockets;
using ControlPlane.Agent.Streams;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.Replica;
using ControlPlane.Server.Security;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Streams;

public sealed class ApiRelayTests : IDisposable
{
    private const byte Alert = 21, Handshake = 22;

    private readonly Scratch _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Fact(Explicit = true)]
    [Trait("Speed", "Slow")]
    public async Task A_verifying_client_passes_dead_and_frozen_servers_also_after_a_restart_of_the_agent()
    {
        var identity = PkiDirectory.OpenOrCreate(_scratch["server"], ["10.0.0.1"], TimeProvider.System);
        await using var live = await ApiServerHost.StartAsync(new()
        {
            Listen = [new(IPAddress.Loopback, 0)],
            ServerCertificate = identity.Certificate,
            AuthorityPem = () => identity.AuthorityPem,
        }, new LocalStore(), CancellationToken.None);
        using var frozen = new TcpListener(IPAddress.Loopback, 0);
        frozen.Start();
        var dead = new Uri($"https://127.0.0.1:{Scratch.FreePorts(1)[0]}");
        Uri[] servers = [dead, new($"https://{frozen.LocalEndpoint}"), live.Addresses[0]];

        ClientConfig? config = null;
        for (var agent = 0; agent < 2; agent++)
        {
            await using var relay =
                new ApiRelay(_scratch.DirectoryPath, () => servers, TimeProvider.System, NullLogger.Instance);
            relay.Start();
            config ??= ClientConfig.ForToken($"{relay.Open()}", "", [identity.Authority]);
            using var connection = new ApiConnection(config);
            var body = await connection.FetchAsync(HttpMethod.Get, "/cacerts");
            Assert.Equal(identity.AuthorityPem, System.Text.Encoding.UTF8.GetString(body));
        }
    }

    [Theory]
    [InlineData(Handshake)]
    [InlineData(Alert)]
    public async Task A_TLS_alert_reaches_the_client_only_if_every_server_sends_one(byte secondResponse)
    {
        using var timeout = TestTimeout.CreateSource();
        using TcpListener first = new(IPAddress.Loopback, 0), second = new(IPAddress.Loopback, 0);
        first.Start();
        second.Start();
        Uri[] servers = [new($"https://{first.LocalEndpoint}"), new($"https://{second.LocalEndpoint}")];
        await using var relay =
            new ApiRelay(_scratch.DirectoryPath, () => servers, TimeProvider.System, NullLogger.Instance);
        using var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await client.ConnectAsync(relay.Open(), timeout.Token);
        await client.SendAsync(new byte[] { Handshake, 3, 1, 0, 1, 0 }, timeout.Token);

        using var failing = await first.AcceptSocketAsync(timeout.Token);
        await failing.SendAsync(new[] { Alert }, timeout.Token);
        using var next = await second.AcceptSocketAsync(timeout.Token);
        await next.SendAsync(new[] { secondResponse }, timeout.Token);

        var received = new byte[1];
        await client.ReceiveAsync(received, timeout.Token);
        Assert.Equal(secondResponse, received[0]);
    }

    [Fact]
    public async Task Clients_follow_the_agent_when_it_leaves_a_server_that_keeps_its_connections_open()
    {
        using var timeout = TestTimeout.CreateSource();
        using TcpListener first = new(IPAddress.Loopback, 0), second = new(IPAddress.Loopback, 0);
        first.Start();
        second.Start();
        Uri[] servers = [new($"https://{first.LocalEndpoint}"), new($"https://{second.LocalEndpoint}")];
        await using var relay =
            new ApiRelay(_scratch.DirectoryPath, () => servers, new FakeTimeProvider(), NullLogger.Instance);
        foreach (var (listener, server) in new[] { first, second }.Zip(servers))
        {
            using var client = new Socket(SocketType.Stream, ProtocolType.Tcp);
            await client.ConnectAsync(relay.Open(), timeout.Token);
            await client.SendAsync(new byte[] { Handshake, 3, 1, 0, 1, 0 }, timeout.Token);
            using var accepted = await listener.AcceptSocketAsync(timeout.Token);
            await accepted.SendAsync(new[] { Handshake }, timeout.Token);
            Assert.Equal(1, await client.ReceiveAsync(new byte[1], timeout.Token));

            relay.Leave(server);

            Assert.True(await IsClosedAsync(client, timeout.Token));
        }
    }

    [Fact]
    public void Discovered_servers_outlast_a_restart_unless_the_configured_ones_change()
    {
        Uri one = new("https://10.0.0.1:6443"), two = new("https://10.0.0.2:6443"), other = new("https://other");
        new KnownServers([one], _scratch.DirectoryPath, _ => { }).Set([two, one]);
        Assert.Equal([two, one], LearnedBy(one));
        Assert.Empty(LearnedBy(other));

        List<Uri> LearnedBy(Uri configured)
        {
            var learned = new List<Uri>();
            new KnownServers([configured], _scratch.DirectoryPath, servers => learned.AddRange(servers)).Start();
            return learned;
        }
    }

    // .NET resets a connection if its socket is disposed during a receive, and otherwise closes it in order.
    private static async Task<bool> IsClosedAsync(Socket client, CancellationToken cancellationToken)
    {
        try
        {
            return await client.ReceiveAsync(new byte[1], cancellationToken) == 0;
        }
        catch (SocketException error) when (error.SocketErrorCode == SocketError.ConnectionReset)
        {
            return true;
        }
    }
}
