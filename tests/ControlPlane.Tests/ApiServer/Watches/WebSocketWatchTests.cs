using System.Buffers.Text;
using System.Net;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Harness;

namespace ControlPlane.Tests.ApiServer.Watches;

/// <summary>Watches over a WebSocket, as fabric8 opens them.</summary>
public sealed class WebSocketWatchTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task Each_event_is_one_text_message_and_the_timeout_closes_normally()
    {
        var space = await server.NewNamespaceAsync();
        var path = $"/api/v1/namespaces/{space}/configmaps";
        await server.CreateConfigMapAsync(space, "a");
        await server.CreateConfigMapAsync(space, "b", $",\"annotations\":{{\"k\":\"{new string('x', 200_000)}\"}}");
        using var socket = await ConnectAsync($"{path}?watch=true");
        await server.SendAsync("DELETE", $"{path}/a");
        foreach (var expected in (string[])["ADDED a", "ADDED b", "DELETED a"])
        {
            var (type, bytes) = await ReceiveAsync(socket);
            var received = JsonNode.Parse(bytes)!;
            Assert.Equal((WebSocketMessageType.Text, expected, (byte)'\n'),
                (type, $"{received["type"]} {received["object"]!["metadata"]!["name"]}", bytes[^1]));
        }

        await socket.CloseAsync(WebSocketCloseStatus.NormalClosure, null, CancellationToken.None).OrTimeoutAsync();
        using var timed = await ConnectAsync($"{path}?watch=true&timeoutSeconds=1&labelSelector=none");
        Assert.Equal(WebSocketMessageType.Close, (await ReceiveAsync(timed)).Type);
        Assert.Equal((WebSocketCloseStatus.NormalClosure, null), (timed.CloseStatus, timed.SubProtocol));
    }

    [Fact]
    public async Task A_protobuf_event_is_one_binary_message_without_its_length()
    {
        using var socket = await ConnectAsync("/api/v1/namespaces?watch=true",
            options => options.SetRequestHeader("Accept", "application/vnd.kubernetes.protobuf"));
        for (var i = 0; i < 2; i++)
        {
            var (type, bytes) = await ReceiveAsync(socket);
            Assert.Equal((WebSocketMessageType.Binary, "\n\u0005ADDED"), (type, Encoding.ASCII.GetString(bytes[..7])));
        }
    }

    [Theory]
    [InlineData("", "Go-http-client/1.1", 101)]
    [InlineData("", "Mozilla/5.0", 403)]
    [InlineData("&labelSelector=a%20b", "Go-http-client/1.1", 400)]
    public async Task Only_a_browser_needs_an_allowed_origin_and_errors_precede_the_upgrade(
        string query, string userAgent, int code)
    {
        using var socket = await ConnectAsync($"/api/v1/namespaces?watch=true{query}", options =>
        {
            options.SetRequestHeader("Origin", "http://localhost");
            options.SetRequestHeader("User-Agent", userAgent);
        });
        Assert.Equal(code, (int)socket.HttpStatusCode);
    }

    [Theory]
    [InlineData(ServerFixture.AdminToken, HttpStatusCode.SwitchingProtocols, "base64.binary.k8s.io")]
    [InlineData("wrong", HttpStatusCode.Unauthorized, null)]
    public async Task A_token_may_travel_as_a_subprotocol(string token, HttpStatusCode code, string? chosen)
    {
        using var socket = await ConnectAsync("/api/v1/namespaces?watch=true", options =>
        {
            options.SetRequestHeader("Authorization", null);
            options.AddSubProtocol(
                $"base64url.bearer.authorization.k8s.io.{Base64Url.EncodeToString(Encoding.UTF8.GetBytes(token))}");
            options.AddSubProtocol("base64.binary.k8s.io");
        });
        Assert.Equal((code, chosen), (socket.HttpStatusCode, socket.SubProtocol));
    }

    [Fact]
    public async Task The_first_value_of_a_repeated_parameter_counts()
    {
        var (code, list) = await server.SendAsync("GET", "/api/v1/namespaces?limit=1&limit=2&watch=false&watch=true");
        Assert.Equal((200, 1), (code, list!["items"]!.AsArray().Count));
    }

    private async Task<ClientWebSocket> ConnectAsync(string path, Action<ClientWebSocketOptions>? configure = null)
    {
        var socket = new ClientWebSocket { Options = { CollectHttpResponseDetails = true } };
        socket.Options.SetRequestHeader("Authorization", $"Bearer {ServerFixture.AdminToken}");
        configure?.Invoke(socket.Options);
        // A rejected handshake shows in HttpStatusCode.
        await socket.ConnectAsync(new($"ws://{server.Address.Authority}{path}"), CancellationToken.None)
            .ContinueWith(connecting => connecting.Exception, TaskScheduler.Default).OrTimeoutAsync();
        return socket;
    }

    private static async Task<(WebSocketMessageType Type, byte[] Bytes)> ReceiveAsync(WebSocket socket)
    {
        using var deadline = TestTimeout.CreateSource();
        var buffer = new byte[1 << 20];
        for (var length = 0; ;)
        {
            var part = await socket.ReceiveAsync(buffer.AsMemory(length), deadline.Token);
            length += part.Count;
            if (part.EndOfMessage) return (part.MessageType, buffer[..length]);
        }
    }
}
