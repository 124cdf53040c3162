using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using ControlPlane.Agent.Linux;
using ControlPlane.Agent.Pods;
using ControlPlane.Agent.Streams;
using ControlPlane.Api.Wire;
using ControlPlane.Harness;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Agent.Streams;

/// <summary>Tests the end of a session whose process has exited while another one still holds its output.</summary>
public sealed class ExecSessionTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task An_output_that_stays_open_and_empty_does_not_hold_the_session()
    {
        var texts = await RunAsync(_ => _time.Advance(TimeSpan.FromSeconds(1)));

        Assert.Equal("", texts[PodSession.Output]);
        Assert.Contains("Success", texts[PodSession.Status]);
    }

    [Fact]
    public async Task Output_that_a_stalled_agent_has_not_read_by_the_timeout_is_still_sent()
    {
        // Each round races the timer against the thread that completes the read.
        for (var round = 0; round < 50; round++)
        {
            var texts = await RunAsync(output =>
            {
                using var file = new FileStream(new(output.Handle.DangerousGetHandle(), false), FileAccess.Write, 0);
                file.Write("last"u8);
                _time.Advance(TimeSpan.FromSeconds(1));
                output.Dispose();
            });

            Assert.Equal("last", texts[PodSession.Output]);
            Assert.Contains("Success", texts[PodSession.Status]);
        }
    }

    /// <param name="whileDraining">Gets the output's write end once the session waits for more output.</param>
    /// <returns>What the API server has received on each channel.</returns>
    private async Task<string[]> RunAsync(Action<DescriptorStream> whileDraining)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var client = new TcpClient { NoDelay = true };
        await client.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using var accepted = await listener.AcceptTcpClientAsync();
        using var agent = WebSocket.CreateFromStream(client.GetStream(), new WebSocketCreationOptions());
        using var server = WebSocket.CreateFromStream(
            accepted.GetStream(), new WebSocketCreationOptions { IsServer = true });
        var (reader, writer) = DescriptorStream.Pipe();
        using var output = new DescriptorStream(writer);
        using var process = new AttachedProcess(
            null, new DescriptorStream(reader), null, HasTerminal: false, Task.FromResult(0), () => { });

        var session = new ExecSession(agent, _time).RunAsync(() => process, hasInput: false, default);

        // Without the test's synchronization context, the timer's continuation runs at once.
        await Task.Run(() => whileDraining(output));
        var texts = await FakeStreams.ReadSessionAsync(server);

        // As the API server does. That can cancel the session, which has sent everything by now.
        server.Abort();
        await Task.WhenAny(session).OrTimeoutAsync();
        return texts;
    }
}
