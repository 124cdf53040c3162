using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Live;
using ControlPlane.Harness;
using ControlPlane.Replica;

namespace ControlPlane.Tests.ApiServer.Live;

/// <summary>The server-sent event stream and its CORS policy.</summary>
public sealed class EventStreamTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task Curl_and_EventSource_read_the_events_of_the_hub()
    {
        var @namespace = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(@namespace, "a");
        using var client = server.Client(null);
        // EventSource cannot set headers, so the token can be in the query.
        using var response = await client.GetAsync(
            $"{EventStreamEndpoint.Path}?kind=ConfigMap&namespace={@namespace}&access_token={ServerFixture.AdminToken}",
            HttpCompletionOption.ResponseHeadersRead);
        Assert.Equal("text/event-stream", response.Content.Headers.ContentType!.MediaType);
        using var reader = new StreamReader(await response.Content.ReadAsStreamAsync());
        var (id, added) = await NextAsync(reader);
        Assert.Equal("ADDED a", Describe(added));
        Assert.Equal(id, (string?)added["object"]!["metadata"]!["resourceVersion"]);
        Assert.Equal("BOOKMARK ", Describe((await NextAsync(reader)).Data));
        await server.CreateConfigMapAsync(@namespace, "b");
        Assert.Equal("ADDED b", Describe((await NextAsync(reader)).Data));
    }

    [Fact]
    public async Task A_stream_can_begin_now()
    {
        var @namespace = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(@namespace, "before");
        using var reader = await OpenAsync($"?resource=cm&namespace={@namespace}&snapshot=false");
        Assert.Equal("BOOKMARK ", Describe((await NextAsync(reader)).Data));
        await server.CreateConfigMapAsync(@namespace, "after");
        Assert.Equal("ADDED after", Describe((await NextAsync(reader)).Data));
    }

    [Fact]
    public async Task An_expired_reader_gets_EXPIRED_and_a_new_snapshot()
    {
        var @namespace = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(@namespace, "a");
        // This cluster never issued this revision.
        using var reader = await OpenAsync($"?kind=ConfigMap&namespace={@namespace}&resourceVersion=99999999");
        Assert.Equal("EXPIRED ", Describe(JsonNode.Parse((await LineAsync(reader))[6..])!));
        Assert.Equal("", await LineAsync(reader));
        Assert.Equal("ADDED a", Describe((await NextAsync(reader)).Data));
    }

    [Theory]
    [InlineData("?kind=Nonsense", ServerFixture.AdminToken, 400, "the server has no resource")]
    [InlineData("?kind=Secret", ServerFixture.NobodyToken, 403, "cannot list resource")]
    [InlineData("", ServerFixture.AdminToken, 400, "name what to watch")]
    public async Task A_wrong_request_is_rejected_before_the_stream_begins(
        string query, string token, int code, string message)
    {
        using var client = server.Client(token);
        var (response, rejection) = await ServerFixture.SendAsync(client, "GET", EventStreamEndpoint.Path + query);
        Assert.Equal(code, response);
        Assert.Contains(message, (string?)rejection!["message"]);
    }

    [Fact]
    public async Task A_server_that_stops_says_so_in_the_last_event()
    {
        var stopping = new ServerFixture();
        await stopping.InitializeAsync();
        using var client = stopping.Client(ServerFixture.AdminToken);
        using var reader = new StreamReader(await client.GetStreamAsync($"{EventStreamEndpoint.Path}?kind=Pod"));
        await NextAsync(reader);

        await stopping.DisposeAsync();

        Assert.Equal("event: end", await LineAsync(reader));
        Assert.Contains("this server is stopping", await LineAsync(reader));
    }

    [Fact]
    public async Task Only_allowed_origins_can_use_the_live_streams()
    {
        const string Board = "https://board.test";
        var store = new LocalStore();
        await using var host = await ApiServerHost.StartAsync(
            ServerFixture.Options() with { AllowedOrigins = [Board] }, store, CancellationToken.None);
        await host.Ready.OrTimeoutAsync();
        using var client = new HttpClient { BaseAddress = host.Addresses[0], Timeout = TestTimeout.Value };

        using var asked = await AskAsync(HttpMethod.Options, Board);
        Assert.Equal(204, (int)asked.StatusCode);
        using var board = await AskAsync(HttpMethod.Get, Board);
        Assert.Equal(200, (int)board.StatusCode);
        Assert.Equal([Board], board.Headers.GetValues("Access-Control-Allow-Origin"));
        using var other = await AskAsync(HttpMethod.Get, "https://other.test");
        Assert.Equal(403, (int)other.StatusCode);
        Assert.Contains("--allowed-origins https://other.test", await other.Content.ReadAsStringAsync());
        using var own = await AskAsync(HttpMethod.Get, host.Addresses[0].GetLeftPart(UriPartial.Authority));
        Assert.Equal(200, (int)own.StatusCode);

        async Task<HttpResponseMessage> AskAsync(HttpMethod method, string origin)
        {
            using var request = new HttpRequestMessage(method, EventStreamEndpoint.Path + "?kind=Pod");
            request.Headers.Add("Origin", origin);
            // Preflight requests carry no credentials.
            if (method == HttpMethod.Get) request.Headers.Authorization = new("Bearer", ServerFixture.AdminToken);
            return await client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        }
    }

    private async Task<StreamReader> OpenAsync(string query)
    {
        var stream = await server.Admin.GetStreamAsync(EventStreamEndpoint.Path + query);
        return new(stream);
    }

    private static async Task<(string Id, JsonNode Data)> NextAsync(StreamReader reader)
    {
        var id = await LineAsync(reader);
        var data = await LineAsync(reader);
        Assert.StartsWith("id: ", id);
        Assert.StartsWith("data: ", data);
        Assert.Equal("", await LineAsync(reader));
        return (id[4..], JsonNode.Parse(data[6..])!);
    }

    private static async Task<string> LineAsync(StreamReader reader)
    {
        var line = await reader.ReadLineAsync().OrTimeoutAsync();
        Assert.NotNull(line);
        return line;
    }

    private static string Describe(JsonNode data) => $"{data["type"]} {data["object"]?["metadata"]?["name"]}";
}
