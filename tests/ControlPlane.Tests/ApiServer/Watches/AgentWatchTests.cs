using System.Text;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.ApiServer.Compact;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Watches;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Client.Informers;
using ControlPlane.Harness;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Tests.ApiServer.Watches;

/// <summary>Compares the lists and watches that are specialized for agents with the general ones.</summary>
public sealed class AgentWatchTests : IAsyncLifetime
{
    private readonly ServerFixture _server = new();
    private readonly Random _random = new((int)PropertyTest.Seed);
    private readonly CancellationTokenSource _timeout = TestTimeout.CreateSource();
    private readonly List<ApiConnection> _connections = [];

    private long Revision => _server.Store.Latest.Revision.Value;

    public ValueTask InitializeAsync() => _server.InitializeAsync();

    [Fact]
    public async Task The_pods_of_a_node_are_listed_and_watched_like_those_with_a_label()
    {
        ListQuery[] queries = [new(FieldSelector: "spec.nodeName=n1"), new(LabelSelector: "on=n1")];
        await using var feeds = new WatchFeeds(_server.Store, new(NullLogger.Instance));
        var start = Revision;
        var cursors = OpenAfter(Revision);
        for (var round = 0; round < 60; round++)
        {
            // Large pods overflow the inbox.
            var padding = new string('x', round % 20 == 7 ? 400_000 : 0);
            for (var count = padding == "" ? _random.Next(20) : 30; count > 0; count--)
            {
                var node = _random.GetItems(["", "n1", "n1", "n10"], 1)[0];
                await WriteAsync(Pod.Resource, $"p{_random.Next(9)}", $"\"on\":\"{node}\"",
                    _random.Next(5) == 0 ? null : $$""" "spec":{"nodeName":"{{node}}","hostname":"{{padding}}"} """);
            }

            if (round % 6 == 5) cursors = OpenAfter(_random.NextInt64(start, Revision));
            Assert.Equal(await ReadAsync(cursors[1]), await ReadAsync(cursors[0]));
            Assert.Equal(await ListAsync(queries[1]), await ListAsync(queries[0]));
        }

        Assert.NotEmpty(await ReadAsync(OpenAfter(start)[0]));

        WatchCursor[] OpenAfter(long revision) =>
            Array.ConvertAll(queries, query => feeds.Open(Selection.Of(Pod.Resource, query), revision));

        async Task<IEnumerable<long>> ListAsync(ListQuery query) =>
            (await _server.Host.Client.ListAsync(Pod.Resource, query, _timeout.Token)).Items
                .Select(pod => pod.ResourceVersion);
    }

    [Fact]
    public async Task Large_changes_leave_the_feed_once_they_are_read_and_are_then_served_from_history()
    {
        await using var feeds = new WatchFeeds(_server.Store, new(NullLogger.Instance));
        var start = Revision;
        using var current = feeds.Open(Selection.Of(Secret.Resource, new()), start);
        using var idle = feeds.Open(Selection.Of(Secret.Resource, new("other")), start);
        List<(WatchEventType, long)> seen = [];
        for (var i = 0; i < 12; i++)
        {
            await WriteAsync(Secret.Resource, $"s{i}", "", $$""" "data":{"k":"{{new string('x', 1_000_000)}}"} """);
            seen.AddRange(await ReadAsync(current));
            Assert.False(current.NeedsHistory);
            await idle.WaitAsync().AsTask().WaitAsync(_timeout.Token);
            Assert.False(idle.NeedsHistory);
            Assert.Empty(await ReadAsync(idle));
        }

        using var late = feeds.Open(Selection.Of(Secret.Resource, new()), start);
        Assert.True(late.NeedsHistory);
        Assert.Equal(12, seen.Count);
        Assert.Equal(seen, await ReadAsync(late));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_agent_from_another_server_needs_history_only_if_it_may_have_missed_a_pod(bool hasAgents)
    {
        await using var feeds = new WatchFeeds(_server.Store, new(NullLogger.Instance));
        using var other = Open(hasAgents ? "spec.nodeName=n2" : null, Revision);
        await WriteAsync(Pod.Resource, "own", "", """ "spec":{"nodeName":"n1"} """);
        var own = Revision;
        // More than the feed's ring holds.
        await Parallel.ForAsync(0, 4200, new ParallelOptions { MaxDegreeOfParallelism = 100 },
            (n, _) => new(WriteAsync(Pod.Resource, $"p{n}", "", """ "spec":{"nodeName":"n3"} """)));
        while (feeds.Processed < Revision) await Task.Run(static () => { }, _timeout.Token);

        using WatchCursor current = Open("spec.nodeName=n1", own), behind = Open("spec.nodeName=n1", own - 1);

        Assert.Equal((!hasAgents, true), (current.NeedsHistory, behind.NeedsHistory));
        Assert.Empty(await ReadAsync(current));
        Assert.Equal([(WatchEventType.Added, own)], await ReadAsync(behind));

        WatchCursor Open(string? fields, long after) =>
            feeds.Open(Selection.Parse(Pod.Resource, null, null, fields), after);
    }

    [Theory]
    [InlineData(0, "new")]
    [InlineData(1, "old")]
    public async Task An_agent_resumes_from_before_the_start_of_a_feed(int missedCount, string expected)
    {
        await WriteAsync(Node.Resource, "old", "", "\"spec\":{}");
        var after = Revision - missedCount;
        for (var n = 0; n < 20; n++) await WriteAsync(Secret.Resource, $"s{n}", "", "\"data\":{}");
        await using var other = await ApiServerHost.StartAsync(ServerFixture.Options(), _server.Store, default);
        await other.Ready;

        using var watch = await Connect(other).Connection.SendAsync(
            HttpMethod.Get, $"/api/v1/nodes?watch=1&resourceVersion={after}", cancellationToken: _timeout.Token);
        await WriteAsync(Node.Resource, "new", "", "\"spec\":{}");

        using var events = new StreamReader(await watch.Content.ReadAsStreamAsync(_timeout.Token));
        Assert.Contains($"\"name\":\"{expected}\"", await events.ReadLineAsync(_timeout.Token));
    }

    [Fact]
    public async Task A_watch_gets_a_match_that_follows_many_other_changes()
    {
        await using var feeds = new WatchFeeds(_server.Store, new(NullLogger.Instance));
        using var cursor = feeds.Open(Selection.Parse(Pod.Resource, null, "n=9", null), Revision);
        for (var n = 0; n < 10; n++) await WriteAsync(Pod.Resource, $"p{n}", $"\"n\":\"{n}\"", "\"spec\":{}");
        while (feeds.Processed < Revision) await Task.Run(static () => { }, _timeout.Token);

        var changes = new List<SelectedChange>();
        while (changes.Count == 0)
        {
            await cursor.WaitAsync().AsTask().WaitAsync(_timeout.Token);
            cursor.Read(changes, countMax: 2);
        }

        Assert.Equal("p9", Assert.Single(changes).Change.Name);
    }

    [Fact]
    public async Task A_compact_watch_that_alternates_between_servers_reaches_the_state_of_an_ordinary_list()
    {
        await using var other = await ApiServerHost.StartAsync(ServerFixture.Options(), _server.Store, default);
        await other.Ready;
        HttpResourceClient[] agents = [Connect(_server.Host), Connect(other)];
        var query = CompactQuery.Nodes.Query;
        var known = new Dictionary<string, ResourceObject>();
        var after = 0L;
        foreach (var agent in agents) after = (await agent.ListAsync(Node.Resource, query, _timeout.Token)).Revision;
        for (var round = 0; round < 30; round++)
        {
            var agent = agents[_random.Next(2)];
            var writing = WriteNodesAsync(agents[round % 2], $"end{round}");
            await foreach (var step in agent.WatchAsync(Node.Resource, query, after, _timeout.Token))
            {
                if (step.Type == WatchEventType.Deleted) known.Remove(step.Object!.Name);
                else if (step.Object is { } node) known[node.Name] = node;
                after = step.Revision;
                if (step.Object?.Name == $"end{round}") break;
            }

            await writing;
            var ordinary = await agent.ListAsync(Node.Resource, new(null, query.LabelSelector), _timeout.Token);
            var compact = await agent.ListAsync(Node.Resource, query, _timeout.Token);
            Assert.Equal(Routes(ordinary.Items), Routes(known.Values));
            Assert.Equal(Routes(ordinary.Items), Routes(compact.Items));
            Assert.All(compact.Items, node => Assert.Null(node.As<Node>().Metadata.Labels));
        }

        static IEnumerable<(string, string?)> Routes(IEnumerable<ResourceObject> nodes) =>
            nodes.Select(node => (node.Name, node.As<Node>().Spec.PodCIDR)).Order();
    }

    [Fact]
    public async Task A_compact_watch_omits_other_fields_and_their_changes()
    {
        var agent = Connect(_server.Host);
        var query = CompactQuery.EndpointSlices.Query;
        await WriteSliceAsync("a", "east");
        var list = await agent.ListAsync(EndpointSlice.Resource, query, _timeout.Token);
        await WriteSliceAsync("a", "west");
        await WriteSliceAsync("b", "west");

        var first = await agent.WatchAsync(EndpointSlice.Resource, query, list.Revision, _timeout.Token).FirstAsync();

        var slice = first.Object!.As<EndpointSlice>();
        Assert.Equal(("b", "web", "h", null),
            (slice.Metadata.Name, slice.ServiceName, slice.Endpoints[0].Hostname, slice.Endpoints[0].Zone));

        Task WriteSliceAsync(string name, string zone) => WriteAsync(EndpointSlice.Resource, name,
            "\"kubernetes.io/service-name\":\"web\"", $$""" "endpoints":[{"hostname":"h","zone":"{{zone}}"}] """);
    }

    [Fact]
    public async Task A_resumed_watch_skips_the_history_exactly_if_it_has_missed_nothing()
    {
        await using var feeds = new WatchFeeds(_server.Store, new(NullLogger.Instance));
        var index = new LastChanges(_server.Store, new(NullLogger.Instance));
        var start = Revision;
        var skips = 0;
        for (var round = 0; round < 300; round++)
        {
            var (kind, field) =
                _random.GetItems([(Pod.Resource, "spec.nodeName"), (Secret.Resource, "metadata.name")], 1)[0];
            await WriteAsync(kind, $"n{_random.Next(20)}", "",
                _random.Next(5) == 0 ? null : $$""" "spec":{"nodeName":"n{{_random.Next(20)}}"} """);
            var after = Revision - _random.Next(16, 60);
            if (after < start) continue;
            var selection = Selection.Parse(kind, null, null, $"{field}=n{_random.Next(20)}");
            using var cursor = feeds.Open(selection, after);
            var isQuiet = await ReadAsync(cursor) is [];
            Assert.Equal(isQuiet ? Revision : after, await index.SkipAsync(selection, after, _timeout.Token));
            if (isQuiet) skips++;
        }

        Assert.InRange(skips, 10, 250);
    }

    [Fact]
    public async Task A_compact_watch_resumes_on_a_server_that_started_later()
    {
        var query = CompactQuery.Nodes.Query;
        foreach (var name in (string[])["same", "gone", "changed"])
        {
            await WriteAsync(Node.Resource, name, "", "\"spec\":{}");
        }

        var after = Revision;
        await WriteAsync(Node.Resource, "gone", "", null);
        await WriteAsync(Node.Resource, "changed", "", """ "spec":{"podCIDR":"10.0.0.0/24"} """);
        for (var round = 0; round < 2; round++)
        {
            var events = await Connect(_server.Host).WatchAsync(Node.Resource, query, after, _timeout.Token).Take(3)
                .Select(step => $"{step.Type} {step.Object?.Name}").ToListAsync();
            Assert.Equal(["Deleted gone", "Modified changed", "Bookmark "], events);
        }
    }

    [Fact]
    public async Task An_informer_follows_deltas_without_listing_again_and_a_wrong_base_is_detected()
    {
        var agent = Connect(_server.Host);
        var query = CompactQuery.EndpointSlices.Query;
        var kind = EndpointSlice.Resource;
        var hosts = Enumerable.Range(0, 100).ToList();
        var errors = new List<Exception>();
        await WriteSliceAsync();
        await using var group = new InformerGroup(agent, TimeProvider.System)
        {
            OnInterrupted = (_, error) => errors.Add(error),
        };
        var informer = group.Watch(CompactQuery.EndpointSlices);
        for (var round = 0; round < 40; round++)
        {
            for (var count = _random.Next(1, 4); count > 0; count--)
            {
                hosts.RemoveAt(_random.Next(hosts.Count));
                hosts.Insert(_random.Next(hosts.Count), _random.Next(300));
                if (_random.Next(9) == 0) await WriteAsync(kind, "s", "", null);
                await WriteSliceAsync();
            }

            while (informer.Views<EndpointSlice>().Find(one => one.Metadata.Name == "s") is not { } slice
                || !slice.Endpoints.Select(one => one.Hostname).SequenceEqual(hosts.Select(host => $"h{host}")))
            {
                await group.WaitAsync(null, _timeout.Token);
            }
        }

        Assert.Empty(errors);
        var after = informer.Revision;
        hosts.Add(1000);
        await WriteSliceAsync();
        var events = agent.WatchAsync(kind, query, after, new([]), _timeout.Token);
        Assert.Equal(410, (await Assert.ThrowsAsync<ApiException>(async () => await events.ToListAsync())).Status.Code);

        Task WriteSliceAsync() => WriteAsync(kind, "s", "",
            $"\"endpoints\":[{string.Join(',', hosts.Select(host => $$"""{"hostname":"h{{host}}"}"""))}]");
    }

    [Fact]
    public void A_delta_has_only_the_changed_endpoint()
    {
        var before = $"{{\"endpoints\":[{string.Join(',', Enumerable.Range(0, 100).Select(n => $"{{\"n\":{n}}}"))}]}}";
        var delta = EndpointDelta.Encode(
            Encoding.UTF8.GetBytes(before), Encoding.UTF8.GetBytes(before.Replace(":40}", ":400}")));
        Assert.StartsWith("""{"endpoints":[[0,40],{"n":400},[41,59]],"base":""", Encoding.UTF8.GetString(delta!));
    }

    [Theory]
    [InlineData(ServerFixture.NodeToken, 1_000_000, 410)]
    [InlineData(ServerFixture.NobodyToken, 1, 403)]
    public async Task A_compact_watch_needs_permission_and_a_known_revision(string token, long after, int code)
    {
        var events = Connect(_server.Host, token).WatchAsync(Node.Resource, CompactQuery.Nodes.Query, after, default);
        var error = await Assert.ThrowsAsync<ApiException>(async () => await events.FirstAsync(_timeout.Token));
        Assert.Equal(code, error.Status.Code);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var connection in _connections) connection.Dispose();
        await _server.DisposeAsync();
        _timeout.Dispose();
    }

    private HttpResourceClient Connect(ApiServerHost host, string token = ServerFixture.NodeToken)
    {
        _connections.Add(new(new ClientConfig { Servers = [host.Addresses[0]], BearerToken = () => token }));
        return new(_connections[^1]);
    }

    private async Task WriteNodesAsync(HttpResourceClient agent, string last)
    {
        for (var count = _random.Next(12); count > 0; count--)
        {
            // A list advances one server's table, so that the servers' batches differ.
            if (_random.Next(4) == 0) await agent.ListAsync(Node.Resource, CompactQuery.Nodes.Query, _timeout.Token);
            await WriteAsync(Node.Resource, $"n{_random.Next(4)}",
                $"\"{Node.SimulatedLabel}\":\"{(_random.Next(4) == 0 ? "true" : "no")}\"",
                _random.Next(4) == 0 ? null : $$""" "spec":{"podCIDR":"10.0.{{_random.Next(2)}}.0/24"} """);
        }

        await WriteAsync(Node.Resource, last, "", "\"spec\":{}");
    }

    /// <param name="fields">Null deletes the object.</param>
    private async Task WriteAsync(ResourceDescriptor resource, string name, string labels, string? fields)
    {
        var key = ObjectKeys.Of(resource, resource.IsNamespaced ? "a" : null, name);
        var json = $"{{\"apiVersion\":\"{resource.Kind.ApiVersion}\",\"kind\":\"{resource.Kind.Kind}\","
            + $"\"metadata\":{{\"name\":\"{name}\",\"labels\":{{{labels}}}}},{fields?.Trim()}}}";
        Operation write = fields is null
            ? new Operation.Delete(key, null) : new Operation.Put(key, Encoding.UTF8.GetBytes(json), LeaseId.None);
        await _server.Store.ProposeAsync(new Transaction([], [write], []), _timeout.Token);
    }

    private async Task<List<(WatchEventType, long)>> ReadAsync(WatchCursor cursor)
    {
        var changes = new List<SelectedChange>();
        await Eventually.StepUntilAsync(() => cursor.Read(changes, countMax: 16), () => cursor.Revision >= Revision,
            () => $"the cursor is at {cursor.Revision} of {Revision}");

        return changes.ConvertAll(change => (change.Type, change.Revision));
    }
}
