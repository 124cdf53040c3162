using System.Collections.Immutable;
using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.ApiServer.Live;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Harness;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using Microsoft.AspNetCore.SignalR.Client;

namespace ControlPlane.Tests.ApiServer.Live;

/// <summary>
/// Breaks a hub stream after each of its events, changes the objects, and resumes. The changes are written while the
/// client is away, so the hub coalesces them as for a slow client, and a seed determines every event.
/// </summary>
public sealed class ResumePropertyTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const int HistoryCount = 3, RoundCount = 4, RevisionsPerRound = 6;

    private static readonly string[] Names = ["a", "b", "c", "d"];

    [Theory]
    [InlineData("")]
    [InlineData("shown=yes")]
    public async Task A_view_that_resumes_after_any_event_equals_a_list(string selector)
    {
        await using var connection = new HubConnectionBuilder().WithUrl(new Uri(server.Address, LiveHub.Path),
            options => options.AccessTokenProvider = () => Task.FromResult<string?>(ServerFixture.AdminToken)).Build();
        await connection.StartAsync().OrTimeoutAsync();
        var random = new Random((int)PropertyTest.Seed + selector.Length);
        for (var history = 0; history < HistoryCount; history++)
        {
            var request = new LiveRequest
            {
                Kind = "ConfigMap",
                Namespace = await server.NewNamespaceAsync(),
                LabelSelector = selector,
            };
            List<View> broken = [new(null, ImmutableSortedDictionary<string, string>.Empty)];
            for (var round = 0; round < RoundCount; round++)
            {
                var last = await ChurnAsync(request.Namespace, round, random);
                var listed = await ListAsync(request);
                var reached = new List<View>();
                foreach (var view in broken)
                {
                    var steps = await FollowAsync(connection, request, view, last);
                    Assert.Equal(listed, steps[^1].ToString());
                    reached.AddRange(steps);
                }

                broken = [.. reached.DistinctBy(view => (view.ResourceVersion, view.ToString()))];
            }

            Assert.True(broken.Count >= RoundCount, "too few streams were broken");
        }
    }

    // Returns the view after each event, up to the one that shows the round's last object.
    private static async Task<List<View>> FollowAsync(
        HubConnection connection, LiveRequest request, View view, string last)
    {
        var steps = new List<View>();
        using var stream = TestTimeout.CreateSource();
        var resumed = request with { ResourceVersion = view.ResourceVersion };
        await foreach (var change in connection.StreamAsync<LiveEvent>("Watch", resumed, stream.Token))
        {
            view = view.After(change);
            steps.Add(view);
            if (view.Objects.ContainsKey(last)) break;
        }

        await stream.CancelAsync();
        return steps;
    }

    // Each revision creates, relabels or deletes up to three objects. Returns the name of the one written last.
    private async Task<string> ChurnAsync(string @namespace, int round, Random random)
    {
        for (var revision = 0; revision < RevisionsPerRound; revision++)
        {
            await WriteAsync([.. random.GetItems(Names, random.Next(1, 4)).Distinct().Select(name => random.Next(5) < 2
                ? new Operation.Delete(ObjectKeys.Of(ConfigMap.Resource, @namespace, name), null)
                : Put(name, isShown: random.Next(3) > 0))]);
        }

        await WriteAsync([Put($"last-{round}", isShown: true)]);
        return $"last-{round}";

        Task WriteAsync(ImmutableArray<Operation> writes) =>
            server.Store.ProposeAsync(new Transaction([], writes, []), CancellationToken.None);

        Operation Put(string name, bool isShown)
        {
            var json = $$"""
                {"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"{{name}}","namespace":"{{@namespace}}",
                """ + $"\"uid\":\"{name}\",\"labels\":{{\"shown\":\"{(isShown ? "yes" : "no")}\"}}}}}}";
            var key = ObjectKeys.Of(ConfigMap.Resource, @namespace, name);
            return new Operation.Put(key, Encoding.UTF8.GetBytes(json), LeaseId.None);
        }
    }

    private async Task<string> ListAsync(LiveRequest request)
    {
        var (_, list) = await server.SendAsync(
            "GET", $"/api/v1/namespaces/{request.Namespace}/configmaps?labelSelector={request.LabelSelector}");
        return string.Join(' ', list.Items("items")
            .Select(item => $"{item.Text("metadata", "name")}@{item.Text("metadata", "resourceVersion")}"));
    }

    /// <param name="Objects">The resourceVersion of each object by name.</param>
    private sealed record View(string? ResourceVersion, ImmutableSortedDictionary<string, string> Objects)
    {
        public View After(LiveEvent change)
        {
            if (change.Object.Json.IsEmpty) return this with { ResourceVersion = change.ResourceVersion };
            var metadata = JsonNode.Parse(change.Object.Json.Span).Object("metadata");
            var name = metadata.Text("name");
            return new(change.ResourceVersion, change.Type == "DELETED"
                ? Objects.Remove(name)
                : Objects.SetItem(name, metadata.Text("resourceVersion")));
        }

        public override string ToString() => string.Join(' ', Objects.Select(item => $"{item.Key}@{item.Value}"));
    }
}
