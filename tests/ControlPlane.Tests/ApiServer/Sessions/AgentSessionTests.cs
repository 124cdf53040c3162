using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using ControlPlane.ApiServer.Sessions;
using ControlPlane.Harness;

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
}
