using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Live;
using ControlPlane.Harness;
using Microsoft.AspNetCore.SignalR.Client;

namespace ControlPlane.Tests.ApiServer.Live;

/// <summary>Breaks live stream connections at random while objects change.</summary>
public sealed class ResumeTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const int WriteCount = 300;
    private const string Last = "the-last";

    [Fact]
    public async Task A_client_of_the_hub_misses_nothing_and_sees_nothing_twice()
    {
        var @namespace = await server.NewNamespaceAsync();
        await FollowAsync(@namespace, seed: 1, async (seen, cutAfter) =>
        {
            await using var connection = new HubConnectionBuilder().WithUrl(new Uri(server.Address, LiveHub.Path),
                options => options.AccessTokenProvider = () => Task.FromResult<string?>(ServerFixture.AdminToken))
                .Build();
            await connection.StartAsync().OrTimeoutAsync();
            var request = new LiveRequest
            {
                Kind = "ConfigMap",
                Namespace = @namespace,
                ResourceVersion = seen.ResourceVersion,
            };
            await using var events = connection.StreamAsync<LiveEvent>("Watch", request).GetAsyncEnumerator();
            for (var count = 0; count < cutAfter && !seen.HasLast; count++)
            {
                Assert.True(await events.MoveNextAsync().AsTask().OrTimeoutAsync());
                var json = events.Current.Object.Json;
                seen.Apply(events.Current.Type, events.Current.ResourceVersion,
                    json.IsEmpty ? null : JsonNode.Parse(Encoding.UTF8.GetString(json.Span)));
            }
        });
    }

    [Fact]
    public async Task A_reader_of_the_event_stream_misses_nothing_and_sees_nothing_twice()
    {
        var @namespace = await server.NewNamespaceAsync();
        await FollowAsync(@namespace, seed: 2, async (seen, cutAfter) =>
        {
            using var request = new HttpRequestMessage(
                HttpMethod.Get, $"{EventStreamEndpoint.Path}?kind=ConfigMap&namespace={@namespace}");
            // Resume as a browser does.
            if (seen.ResourceVersion is { } last) request.Headers.Add("Last-Event-ID", last);
            using var response = await server.Admin.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
            using var reader = new StreamReader(await response.Content.ReadAsStreamAsync());
            // Count lines, not events, so that the connection can break in the middle of an event.
            for (var count = 0; count < 3 * cutAfter && !seen.HasLast; count++)
            {
                var line = await reader.ReadLineAsync().OrTimeoutAsync();
                Assert.NotNull(line);
                if (!line.StartsWith("data: ")) continue;
                var data = JsonNode.Parse(line[6..])!;
                seen.Apply((string)data["type"]!, (string)data["resourceVersion"]!, data["object"]);
            }
        });
    }

    // Follows a writer over several connections, and compares the client's state with the server's.
    private async Task FollowAsync(string @namespace, int seed, Func<Seen, int, Task> follow)
    {
        var random = new Random(seed);
        var seen = new Seen();
        var cutCount = 0;
        var writing = WriteAsync(@namespace, seed);
        while (!seen.HasLast)
        {
            await follow(seen, random.Next(1, 15));
            cutCount++;
        }

        await writing;
        Assert.True(cutCount > 5);
        var (_, list) = await server.SendAsync("GET", $"/api/v1/namespaces/{@namespace}/configmaps");
        Assert.Equal(
            list!["items"]!.AsArray().Select(item => Describe(item!)).Order(StringComparer.Ordinal),
            seen.Objects.Values.Order(StringComparer.Ordinal));
    }

    private async Task WriteAsync(string @namespace, int seed)
    {
        var random = new Random(seed);
        var path = $"/api/v1/namespaces/{@namespace}/configmaps";
        var present = new HashSet<string>();
        for (var number = 0; number < WriteCount; number++)
        {
            var name = $"c{random.Next(200)}";
            if (present.Add(name)) await server.CreateConfigMapAsync(@namespace, name);
            else if (random.Next(3) == 0)
            {
                present.Remove(name);
                await server.SendAsync("DELETE", $"{path}/{name}");
            }
            else
            {
                await server.SendAsync("PATCH", $"{path}/{name}",
                    $$$"""{"data":{"number":"{{{number}}}"}}""", "application/merge-patch+json");
            }
        }

        await server.CreateConfigMapAsync(@namespace, Last);
    }

    private static string Describe(JsonNode item) =>
        $"{item["metadata"]!["name"]} {item["metadata"]!["resourceVersion"]} {item["data"]?["number"]}";

    /// <summary>A client's state, which outlives its connections.</summary>
    private sealed class Seen
    {
        private long _revision;

        public string? ResourceVersion => _revision == 0 ? null : _revision.ToString();

        public Dictionary<string, string> Objects { get; } = [];

        public bool HasLast => Objects.ContainsKey(Last);

        public void Apply(string type, string resourceVersion, JsonNode? item)
        {
            var revision = long.Parse(resourceVersion);
            // The bookmark may repeat the revision of the snapshot's last object.
            Assert.True(type == "BOOKMARK" ? revision >= _revision : revision > _revision,
                $"{type} {revision} came after {_revision}");
            _revision = revision;
            if (item is null) return;
            var name = (string)item["metadata"]!["name"]!;
            if (type == "DELETED") Objects.Remove(name);
            else Objects[name] = Describe(item);
        }
    }
}
