using System.Buffers.Binary;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using ControlPlane.Api.Wire;
using ControlPlane.Harness;

namespace ControlPlane.Tests.ApiServer.Logs;

/// <summary>An agent stream that a test drives.</summary>
internal sealed class FakeAgent(ClientWebSocket socket) : IAsyncDisposable
{
    /// <summary>Creates a pod whose container "main" is running on a node.</summary>
    /// <param name="owner">An owner reference as JSON, or "" for none.</param>
    public static async Task RunPodAsync(
        ServerFixture server, string @namespace, string name, string node, string owner = "")
    {
        var path = $"/api/v1/namespaces/{@namespace}/pods";
        var (code, response) = await server.SendAsync("POST", path, $$$"""
            {"metadata":{"name":"{{{name}}}","ownerReferences":[{{{owner}}}]},
            "spec":{"nodeName":"{{{node}}}","containers":[{"name":"main","image":"i"}]}}
            """);
        Assert.True(code == 201, response?.ToJsonString());
        (code, response) = await server.SendAsync("PATCH", $"{path}/{name}/status", """
            {"status":{"phase":"Running","containerStatuses":[{"name":"main","image":"i","imageID":"","ready":true,
            "restartCount":0,"state":{"running":{"startedAt":"2026-01-01T00:00:00Z"}}}]}}
            """, "application/merge-patch+json");
        Assert.True(code == 200, response?.ToJsonString());
    }

    public static async Task<FakeAgent> ConnectAsync(ServerFixture server, string node, bool hasPing = false)
    {
        var socket = new ClientWebSocket();
        socket.Options.SetRequestHeader("Authorization", "Bearer " + ServerFixture.SimulatedToken);
        using var deadline = TestTimeout.CreateSource();
        await socket.ConnectAsync(
            new UriBuilder(server.Address) { Scheme = "ws", Path = AgentStream.Path }.Uri, deadline.Token);
        var agent = new FakeAgent(socket);
        Assert.Equal(40, (await agent.NextAsync()).Settings?.NodeGraceSeconds);
        await agent.SendAsync(new AgentStreamMessage { Hello = new AgentHello([node]) { HasPing = hasPing } });
        return agent;
    }

    public async Task<AgentStreamMessage> NextAsync()
    {
        using var deadline = TestTimeout.CreateSource();
        var buffer = new byte[64 * 1024];
        var read = await socket.ReceiveAsync(buffer.AsMemory(), deadline.Token);
        Assert.Equal(WebSocketMessageType.Text, read.MessageType);
        return JsonSerializer.Deserialize(
            buffer.AsSpan(0, read.Count), AgentStreamJson.Default.AgentStreamMessage)!;
    }

    /// <summary>Returns the server's close reason.</summary>
    public async Task<string?> WhenClosedAsync()
    {
        using var deadline = TestTimeout.CreateSource();
        var read = await socket.ReceiveAsync(new byte[1024], deadline.Token);
        Assert.Equal(WebSocketMessageType.Close, read.MessageType);
        socket.Dispose();
        return read.CloseStatusDescription ?? socket.CloseStatusDescription;
    }

    public async Task<LogRequest> NextRequestAsync() => (await NextAsync()).OpenLog!;

    public async Task SendAsync(int id, string text)
    {
        var frame = new byte[4 + Encoding.UTF8.GetByteCount(text)];
        BinaryPrimitives.WriteInt32LittleEndian(frame, id);
        Encoding.UTF8.GetBytes(text, frame.AsSpan(4));
        await socket.SendAsync(frame, WebSocketMessageType.Binary, true, CancellationToken.None);
    }

    public Task EndAsync(int id, AgentRefusal? rejection) =>
        SendAsync(new AgentStreamMessage { End = new StreamEnd(id, rejection) });

    public async ValueTask DisposeAsync()
    {
        using var deadline = TestTimeout.CreateSource();
        await socket.CloseAsync(WebSocketCloseStatus.NormalClosure, null, deadline.Token);
        socket.Dispose();
    }

    private Task SendAsync(AgentStreamMessage message) =>
        socket.SendAsync(
            JsonSerializer.SerializeToUtf8Bytes(message, AgentStreamJson.Default.AgentStreamMessage),
            WebSocketMessageType.Text, true, CancellationToken.None);
}
