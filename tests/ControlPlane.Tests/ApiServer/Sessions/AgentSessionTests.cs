using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;
using ControlPlane.ApiServer.Sessions;
using ControlPlane.ApiServer.Spdy;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer.Spdy;

namespace ControlPlane.Tests.ApiServer.Sessions;

public sealed class AgentSessionTests
{
    [Fact]
    public async Task A_relayed_session_that_receives_nothing_ends_when_the_link_to_its_server_is_lost()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new TcpClient();
        await client.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using var socket = WebSocket.CreateFromStream(client.GetStream(), new WebSocketCreationOptions());
        using var link = new CancellationTokenSource();
        await using var session = new AgentSession(socket, link.Token);
        var receiving = session.ReceiveAsync(new byte[1], default).AsTask();

        await link.CancelAsync();

        var failure = await Record.ExceptionAsync(() => receiving.OrTimeoutAsync());
        Assert.True(SessionEnd.Is(failure!), $"{failure}");
        Assert.True(session.IsLost);
    }

    [Fact]
    public async Task A_SPDY_client_gets_a_failure_if_the_agents_session_breaks()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var kubectl = new TcpClient();
        await kubectl.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using var accepted = await listener.AcceptTcpClientAsync();
        await using var connection = new SpdyConnection(accepted.GetStream());
        using var ended = WebSocket.CreateFromStream(new MemoryStream(), new WebSocketCreationOptions());
        await using var session = new AgentSession(ended);
        var relaying = new SpdyRelay(connection, session, default).RunAsync(default);

        var headers = Convert.FromHexString(SpdyTests.First);
        byte[] openErrors = [0x80, 3, 0, 1, 0, 0, 0, (byte)(10 + headers.Length), 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];
        await kubectl.GetStream().WriteAsync((byte[])[.. openErrors, .. headers]);

        var received = "";
        var buffer = new byte[1024];
        while (!received.Contains("\"code\":503"))
        {
            var count = await kubectl.GetStream().ReadAsync(buffer).AsTask().OrTimeoutAsync();
            Assert.NotEqual(0, count);
            received += Encoding.Latin1.GetString(buffer, 0, count);
        }

        Assert.Contains("\"status\":\"Failure\"", received);
        kubectl.Close();
        await relaying.OrTimeoutAsync();
    }
}
