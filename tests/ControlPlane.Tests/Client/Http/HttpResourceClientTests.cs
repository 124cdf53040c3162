using System.IO.Pipelines;
using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Patches;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using Microsoft.Extensions.Time.Testing;
using static ControlPlane.Tests.Client.Informers.ScriptedClient;

namespace ControlPlane.Tests.Client.Http;

public sealed class HttpResourceClientTests : IDisposable
{
    private readonly FakeServers _servers = new();
    private readonly ApiConnection _connection;
    private readonly HttpResourceClient _client;

    public HttpResourceClientTests()
    {
        _connection = new(ClientConfig.ForToken("https://s", "t"), _servers);
        _client = new(_connection);
    }

    [Fact]
    public async Task Reports_made_while_a_request_is_in_flight_are_batched()
    {
        var slow = new Pipe();
        _servers.RespondWithStream("s", slow.Reader.AsStream()).Respond(
            "s", HttpStatusCode.OK, """{"stored":[true,true]}""");
        var reports = Task.WhenAll(
            "abc".Select(name => _client.ReportAsync(new(Pods, "n", $"{name}"), "{}"u8.ToArray(), default)));

        await slow.Writer.WriteAsync("""{"stored":[true]}"""u8.ToArray());
        await slow.Writer.CompleteAsync();
        await reports;

        Assert.Equal([1, 2], _servers.Sent.Select(sent => JsonNode.Parse(sent.Body)!.AsArray().Count));
    }

    [Fact]
    public async Task A_report_whose_batch_is_rejected_is_sent_as_a_patch()
    {
        _servers.Respond("s", HttpStatusCode.Forbidden, "").Respond("s", HttpStatusCode.OK, "{}");
        await _client.ReportAsync(new(Pods, "n", "a"), "{}"u8.ToArray(), default);
        Assert.StartsWith("PATCH https://s/api/v1/namespaces/n/pods/a/status", _servers.Requests[1]);
    }

    [Fact]
    public async Task A_paged_list_has_the_revision_of_its_first_page()
    {
        _servers
            .Respond("s", HttpStatusCode.OK,
                """{"kind":"PodList","metadata":{"resourceVersion":"7","continue":"c1","remainingItemCount":1},"items":[{"metadata":{"name":"a","namespace":"n","uid":"u","resourceVersion":"3"}}]}""")
            .Respond("s", HttpStatusCode.OK,
                """{"kind":"PodList","metadata":{"resourceVersion":"7"},"items":[{"apiVersion":"v1","kind":"Pod","metadata":{"name":"b","namespace":"n","resourceVersion":"5"},"spec":{}}]}""");
        var list = await _client.ListAsync(Pods, new("n", "a=b", "status.phase=Running"), CancellationToken.None);

        Assert.Equal(7, list.Revision);
        Assert.Equal(
            [("a", "n", "u", 3), ("b", "n", "", 5)],
            list.Items.Select(item => (item.Name, item.Namespace!, item.Uid, item.ResourceVersion)));
        Assert.Equal(
            "GET https://s/api/v1/namespaces/n/pods?labelSelector=a%3Db&fieldSelector=status.phase%3DRunning&limit=5000&continue=c1",
            _servers.Requests[1]);
        // List items may omit apiVersion and kind, so the client adds them.
        Assert.Equal("""{"apiVersion":"v1","kind":"Pod","metadata":{"name":"a","namespace":"n","uid":"u","resourceVersion":"3"}}""", Encoding.UTF8.GetString(list.Items[0].Json.Span));
    }

    [Fact]
    public async Task A_list_whose_pages_expired_is_fetched_in_one_piece()
    {
        _servers
            .Respond("s", HttpStatusCode.OK,
                """{"metadata":{"resourceVersion":"7","continue":"c1"},"items":[{"metadata":{"name":"a"}}]}""")
            .Respond(
                "s", HttpStatusCode.Gone, """{"kind":"Status","message":"too old","reason":"Expired","code":410}""")
            .Respond("s", HttpStatusCode.OK,
                """{"metadata":{"resourceVersion":"9"},"items":[{"metadata":{"name":"a"}},{"metadata":{"name":"b"}}]}""");
        var list = await _client.ListAsync(Pods, ListQuery.All, CancellationToken.None);
        Assert.Equal((9, 2), (list.Revision, list.Items.Count));
        Assert.Equal("GET https://s/api/v1/pods", _servers.Requests[2]);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(7)]
    [InlineData(64)]
    [InlineData(100_000)]
    public async Task A_watch_reads_the_same_however_its_bytes_arrive(int pieceSize)
    {
        var big = new string('x', 70_000);
        var stream = "\n" + string.Join('\n',
            """{"type":"ADDED","object":{"kind":"Pod","apiVersion":"v1","metadata":{"name":"a","namespace":"n","uid":"u1","resourceVersion":"11"}}}""",
            """{"object":{"kind":"Pod","apiVersion":"v1","metadata":{"resourceVersion":"12","name":"b","namespace":"n","annotations":{"x":"ü😀"}}},"type":"MODIFIED"}""",
            """{"type":"BOOKMARK","object":{"kind":"Pod","apiVersion":"v1","metadata":{"resourceVersion":"20","creationTimestamp":null}}}""",
            $$$"""{"type":"DELETED","object":{"kind":"Pod","apiVersion":"v1","spec":{"x":"{{{big}}}"},"metadata":{"name":"c","namespace":"n","resourceVersion":"21"} } }""") + "\n{\"type\":\"ADD";
        _servers.RespondWithStream("s", new PiecewiseStream(Encoding.UTF8.GetBytes(stream), pieceSize));

        var events = new List<WatchEvent>();
        await foreach (var step in _client.WatchAsync(Pods, new("n"), 10, CancellationToken.None)) events.Add(step);

        Assert.Equal(
            "GET https://s/api/v1/namespaces/n/pods?watch=1&allowWatchBookmarks=true&resourceVersion=10",
            _servers.Requests[0]);
        Assert.Equal(
            [(WatchEventType.Added, "a", 11), (WatchEventType.Modified, "b", 12), (
                WatchEventType.Bookmark, null, 20), (WatchEventType.Deleted, "c", 21)],
            events.Select(step => (step.Type, step.Object?.Name, step.Revision)));
        Assert.Equal("ü😀", events[1].Object!.ToDocument()["metadata"]!["annotations"]!["x"]!.GetValue<string>());
    }

    [Fact]
    public async Task An_error_event_ends_a_watch_with_its_status()
    {
        _servers.RespondWithStream("s",
            new MemoryStream(
                Encoding.UTF8.GetBytes(
                    """{"type":"ERROR","object":{"kind":"Status","apiVersion":"v1","status":"Failure","message":"too old resource version: 1 (2188)","reason":"Expired","code":410}}""" + "\n")));
        var rejection = await Assert.ThrowsAsync<ApiException>(async () =>
        {
            await foreach (var _ in _client.WatchAsync(
                Pods, ListQuery.All, 1, CancellationToken.None)) Assert.Fail("no event was expected");
        });
        Assert.Equal(410, rejection.Status.Code);
    }

    [Fact]
    public async Task An_idle_watch_times_out()
    {
        var time = new FakeTimeProvider();
        using var connection = new ApiConnection(ClientConfig.ForToken("https://s", "t"), _servers, time);
        var wire = new Pipe();
        _servers.RespondWithStream("s", wire.Reader.AsStream());
        await using var watch = new HttpResourceClient(connection)
            .WatchAsync(Pods, ListQuery.All, 1, CancellationToken.None).GetAsyncEnumerator();

        for (var revision = 2; revision < 6; revision++)
        {
            var move = watch.MoveNextAsync().AsTask();
            time.Advance(TimeSpan.FromMinutes(2));
            const string Bookmark =
                """{"type":"BOOKMARK","object":{"kind":"Pod","metadata":{"resourceVersion":"R"}}}""";
            await wire.Writer.WriteAsync(Encoding.UTF8.GetBytes(Bookmark.Replace("R\"", $"{revision}\"") + "\n"));
            Assert.True(await move);
            Assert.Equal(revision, watch.Current.Revision);
            // A slow consumer does not trigger the idle timeout.
            time.Advance(TimeSpan.FromMinutes(10));
        }

        var last = watch.MoveNextAsync().AsTask();
        time.Advance(TimeSpan.FromMinutes(3));
        Assert.Contains("not even a bookmark", (await Assert.ThrowsAsync<IOException>(() => last)).Message);
    }

    [Fact]
    public async Task Writes_send_their_options_and_content_type()
    {
        const string Pod =
            """{"kind":"Pod","apiVersion":"v1","metadata":{"name":"a","namespace":"n","resourceVersion":"4"}}""";
        _servers.Respond("s", HttpStatusCode.Created, Pod).Respond("s", HttpStatusCode.OK, Pod)
            .Respond("s", HttpStatusCode.OK, Pod);
        var key = new ResourceKey(Pods, "n", "a");
        await _client.CreateAsync(Pods, "n", "{}"u8.ToArray(), new("me", DryRun: true), CancellationToken.None);
        await _client.PatchAsync(
            key, "status", PatchKind.StrategicMerge, "{}"u8.ToArray(), WriteQuery.Default, CancellationToken.None);
        var deleted = await _client.DeleteAsync(
            key, new(DeletePropagation.Foreground, 0, "u1", 4), CancellationToken.None);

        Assert.Equal(
            [
                "POST https://s/api/v1/namespaces/n/pods?fieldManager=me&dryRun=All&fieldValidation=Strict",
                "PATCH https://s/api/v1/namespaces/n/pods/a/status?fieldValidation=Strict",
                "DELETE https://s/api/v1/namespaces/n/pods/a",
            ],
            _servers.Requests);
        Assert.Equal("application/strategic-merge-patch+json", _servers.Sent[1].ContentType);
        Assert.Equal(
            """{"kind":"DeleteOptions","apiVersion":"v1","gracePeriodSeconds":0,"propagationPolicy":"Foreground","preconditions":{"uid":"u1","resourceVersion":"4"}}""",
            _servers.Sent[2].Body);
        Assert.Equal(4, deleted.ResourceVersion);
    }

    [Fact]
    public async Task Each_binding_has_its_own_result()
    {
        _servers.Respond("s", HttpStatusCode.Conflict,
            """{"kind":"Status","message":"pod is bound","reason":"Conflict","code":409}""");
        var outcomes = await _client.BindAsync([new("n", "a", "u", "node-1")], CancellationToken.None);
        Assert.Equal("pod is bound", outcomes[0]!.Message);
        Assert.Equal("node-1", JsonNode.Parse(_servers.Sent[0].Body)!["target"]!["name"]!.GetValue<string>());
    }

    [Fact]
    public async Task A_log_request_sends_all_options()
    {
        _servers.RespondWithStream("s", new MemoryStream("3.14159\n"u8.ToArray()));
        await using var log = await new PodLogs(_connection).OpenAsync(
            "n", "a", new("main", Follow: true, Timestamps: true, TailLines: 5, Since: TimeSpan.FromSeconds(1.5)),
            CancellationToken.None);
        Assert.Equal(
            "GET https://s/api/v1/namespaces/n/pods/a/log?container=main&follow=true&timestamps=true&tailLines=5&sinceSeconds=2",
            _servers.Requests[0]);
        Assert.Equal("3.14159", await new StreamReader(log).ReadLineAsync());
    }

    [Fact]
    public async Task A_custom_kind_is_found_through_discovery()
    {
        _servers.Respond("s", HttpStatusCode.OK, """{"kind":"APIGroupDiscoveryList","items":[]}""").Respond(
            "s", HttpStatusCode.OK, """
            {"kind":"APIGroupDiscoveryList","items":[{"metadata":{"name":"example.org"},"versions":[{"version":"v1","resources":[{"resource":"wheels","responseKind":{"group":"example.org","version":"v1","kind":"Wheel"},
            "scope":"Namespaced","singularResource":"wheel","verbs":["get","list"],"shortNames":["wh"],"subresources":[{"subresource":"status","responseKind":{"group":"example.org","version":"v1","kind":"Wheel"},"verbs":["get"]}]}]}]}]}
            """);
        var discovery = new ResourceDiscovery(_connection);
        foreach (var typed in (string[])["wheels", "Wheel", "wh", "wheels.example.org"])
        {
            var found = await discovery.FindByUserInputAsync(typed, CancellationToken.None);
            Assert.Equal("/apis/example.org/v1/namespaces/n/wheels/x/status", found!.Path("n", "x", "status"));
        }

        Assert.Null(await discovery.FindAsync(new("example.org", "v2", "Wheel"), CancellationToken.None));
        Assert.Equal(2, _servers.Requests.Count);
    }

    public void Dispose() => _connection.Dispose();
}
