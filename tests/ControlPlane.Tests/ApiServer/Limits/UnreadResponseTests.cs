using System.Net.Sockets;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Harness;
using ControlPlane.Replica;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.ApiServer.Limits;

/// <summary>Clients that request large responses and never read them.</summary>
[Collection(nameof(AloneInTheProcess))]
public sealed class UnreadResponseTests : IAsyncLifetime
{
    private const int ObjectCount = 20;

    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow);
    private readonly LocalStore _store = new();
    private ApiServerHost _host = null!;
    private HttpClient _client = null!;

    // Twenty ConfigMaps of one megabyte each.
    public async ValueTask InitializeAsync()
    {
        _host = await ApiServerHost.StartAsync(
            ServerFixture.Options() with { Time = _time, ReadCountMax = 30 }, _store, CancellationToken.None);
        await _host.Ready.OrTimeoutAsync();
        _client = NewClient(ServerFixture.AdminToken);
        for (var i = 0; i < ObjectCount; i++)
        {
            var (code, response) = await ServerFixture.SendAsync(
                _client, "POST", "/api/v1/namespaces/default/configmaps",
                $"{{\"metadata\":{{\"name\":\"m{i}\"}},\"data\":{{\"k\":\"{new string('x', 1_000_000)}\"}}}}");
            Assert.True(code == 201, response?.ToJsonString());
        }
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task Unread_lists_use_little_memory_and_time_out()
    {
        using var sleeper = new HttpClient(new SocketsHttpHandler { ConnectCallback = ConnectWithSmallBufferAsync });
        PointAtServer(sleeper, ServerFixture.AdminToken);
        var before = GC.GetTotalMemory(forceFullCollection: true);
        var unread = new List<HttpResponseMessage>();
        // One client's full share of seats: 24 responses of 20 MB.
        for (var i = 0; i < 24; i++) unread.Add(await AskAsync(sleeper, "/api/v1/configmaps"));
        Assert.InRange(GC.GetTotalMemory(forceFullCollection: true) - before, long.MinValue, 100_000_000);

        // Agents have separate seats.
        using var agent = NewClient(ServerFixture.NodeToken);
        Assert.Equal(200, (await ServerFixture.SendAsync(agent, "GET", "/api/v1/pods")).Code);

        _time.Advance(TimeSpan.FromSeconds(61));
        foreach (var response in unread)
        {
            await Assert.ThrowsAnyAsync<Exception>(() => response.Content.ReadAsByteArrayAsync());
            response.Dispose();
        }

        Assert.Equal(200, (await ServerFixture.SendAsync(_client, "GET", "/api/v1/pods")).Code);
    }

    [Theory]
    [InlineData("application/json", "")]
    [InlineData("application/json", "?pretty=true")]
    [InlineData("application/vnd.kubernetes.protobuf", "")]
    public async Task A_chunked_list_is_complete_in_every_format(string accept, string query)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, "/api/v1/namespaces/default/configmaps" + query);
        request.Headers.TryAddWithoutValidation("Accept", accept);
        using var response = await _client.SendAsync(request);
        var bytes = await response.Content.ReadAsByteArrayAsync();
        var list = accept.EndsWith("protobuf")
            ? ControlPlane.Api.Wire.ProtobufTranscoder.Decode(bytes)
            : (JsonObject)JsonNode.Parse(bytes)!;
        Assert.Equal("ConfigMapList", list["kind"]!.ToString());
        var items = list["items"]!.AsArray();
        Assert.Equal(ObjectCount, items.Count);
        Assert.All(items, item =>
        {
            Assert.Equal(1_000_000, item!["data"]!["k"]!.ToString().Length);
            Assert.NotEqual("", item["metadata"]!["resourceVersion"]!.ToString());
        });
    }

    private HttpClient NewClient(string token)
    {
        var client = new HttpClient();
        PointAtServer(client, token);
        return client;
    }

    private void PointAtServer(HttpClient client, string token)
    {
        client.BaseAddress = _host.Addresses[0];
        client.Timeout = TestTimeout.Value;
        client.DefaultRequestHeaders.Authorization = new("Bearer", token);
    }

    // Linux autotunes the receive buffer up to 32 MB, which would hold a whole response. Setting a size disables that.
    private static async ValueTask<Stream> ConnectWithSmallBufferAsync(
        SocketsHttpConnectionContext context, CancellationToken cancellationToken)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { ReceiveBufferSize = 64 * 1024 };
        await socket.ConnectAsync(context.DnsEndPoint, cancellationToken);
        return new NetworkStream(socket, ownsSocket: true);
    }

    private static async Task<HttpResponseMessage> AskAsync(HttpClient client, string path)
    {
        var response = await client.GetAsync(path, HttpCompletionOption.ResponseHeadersRead);
        Assert.Equal(200, (int)response.StatusCode);
        return response;
    }
}
