using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using ControlPlane.Agent;
using ControlPlane.Api.Wire;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Agent.Streams;

/// <summary>The server's end of an agent's streams: WebSockets over loopback, without the HTTP upgrade.</summary>
internal sealed class FakeStreams : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly SemaphoreSlim _accepted = new(0);
    private readonly Queue<WebSocket> _sockets = new();
    private readonly Lock _gate = new();

    public FakeStreams() => _listener.Start();

    /// <summary>The number of times that the agent has connected.</summary>
    public int DialCount { get; private set; }

    /// <summary>The address that the agent has dialed last.</summary>
    public Uri? LastAddress { get; private set; }

    /// <summary>Configures the agent to connect here.</summary>
    public AgentOptions Attach(AgentOptions options) =>
        options with { Servers = [new("http://server.invalid:1")], ConnectStreamAsync = ConnectAsync };

    /// <summary>Returns the next stream that the agent opens.</summary>
    public async Task<WebSocket> NextAsync()
    {
        Assert.True(await _accepted.WaitAsync(TestTimeout.Value), "the agent opened no stream");
        lock (_gate) return _sockets.Dequeue();
    }

    /// <summary>Reads one complete message: JSON, or the log bytes that follow a request ID.</summary>
    public static async Task<(AgentStreamMessage? Message, byte[] Bytes)> ReceiveAsync(WebSocket socket)
    {
        using var timeout = TestTimeout.CreateSource();
        using var whole = new MemoryStream();
        var part = new byte[1 << 16];
        while (true)
        {
            var received = await socket.ReceiveAsync(part.AsMemory(), timeout.Token);
            whole.Write(part, 0, received.Count);
            if (!received.EndOfMessage) continue;
            var bytes = whole.ToArray();
            return received.MessageType == WebSocketMessageType.Text
                ? (JsonSerializer.Deserialize(bytes, AgentStreamJson.Default.AgentStreamMessage), bytes)
                : (null, bytes[sizeof(int)..]);
        }
    }

    /// <summary>Requests a log and reads it to the end.</summary>
    public static async Task<(string Text, AgentRefusal? Rejection)> ReadLogAsync(WebSocket socket, LogRequest request)
    {
        await SendAsync(socket, new() { OpenLog = request });
        var text = new StringBuilder();
        while (true)
        {
            var (message, bytes) = await ReceiveAsync(socket);
            if (message?.End is { } end) return (text.ToString(), end.Status);
            text.Append(Encoding.UTF8.GetString(bytes));
        }
    }

    /// <summary>Requests a session as a server does.</summary>
    /// <param name="stream">The agent's stream, after its hello.</param>
    /// <returns>The session's socket, and the rejection or null.</returns>
    public async Task<(WebSocket Session, AgentRefusal? Rejection)> OpenSessionAsync(
        WebSocket stream, SessionRequest request)
    {
        await SendAsync(stream, new() { DialSession = "k" });
        var session = await NextAsync();
        await session.SendAsync(JsonSerializer.SerializeToUtf8Bytes(request, PodSessionJson.Default.SessionRequest),
            WebSocketMessageType.Text, endOfMessage: true, CancellationToken.None);
        var (_, response) = await ReceiveMessageAsync(session);
        return (session, JsonSerializer.Deserialize(response, PodSessionJson.Default.SessionAnswer)!.Refusal);
    }

    /// <summary>Sends a message on an agent's stream.</summary>
    public static Task SendAsync(WebSocket stream, AgentStreamMessage message) => stream.SendAsync(
        JsonSerializer.SerializeToUtf8Bytes(message, AgentStreamJson.Default.AgentStreamMessage),
        WebSocketMessageType.Text, endOfMessage: true, CancellationToken.None);

    /// <summary>Sends a message on a channel of a session.</summary>
    public static Task SendAsync(WebSocket session, byte channel, string text) => session.SendAsync(
        (byte[])[channel, .. Encoding.UTF8.GetBytes(text)], WebSocketMessageType.Binary, endOfMessage: true,
        CancellationToken.None);

    /// <summary>Reads a session until the given string arrives or the session ends.</summary>
    /// <returns>The output of each channel.</returns>
    public static async Task<string[]> ReadSessionAsync(WebSocket session, string until = "\0")
    {
        var texts = new[] { "", "", "", "" };
        while (!texts.Any(text => text.Contains(until)) && await ReceiveMessageAsync(session) is var (isClosed, bytes)
            && !isClosed)
        {
            texts[bytes[0]] += Encoding.UTF8.GetString(bytes.AsSpan(1));
        }

        return texts;
    }

    public void Dispose() => _listener.Dispose();

    private static async Task<(bool IsClosed, byte[] Bytes)> ReceiveMessageAsync(WebSocket socket)
    {
        using var timeout = TestTimeout.CreateSource();
        using var whole = new MemoryStream();
        var part = new byte[1 << 16];
        while (true)
        {
            var received = await socket.ReceiveAsync(part.AsMemory(), timeout.Token);
            whole.Write(part, 0, received.Count);
            if (received.EndOfMessage) return (received.MessageType == WebSocketMessageType.Close, whole.ToArray());
        }
    }

    private async Task<WebSocket> ConnectAsync(Uri address, CancellationToken cancellationToken)
    {
        var client = new TcpClient();
        var accepting = _listener.AcceptTcpClientAsync(cancellationToken);
        await client.ConnectAsync((IPEndPoint)_listener.LocalEndpoint, cancellationToken);
        var server = await accepting;
        lock (_gate)
        {
            DialCount++;
            LastAddress = address;
            _sockets.Enqueue(
                WebSocket.CreateFromStream(server.GetStream(), new WebSocketCreationOptions { IsServer = true }));
        }

        _accepted.Release();
        return WebSocket.CreateFromStream(client.GetStream(), new WebSocketCreationOptions { IsServer = false });
    }
}
