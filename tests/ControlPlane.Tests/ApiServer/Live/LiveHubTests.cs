using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Live;
using ControlPlane.Harness;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Client;
using Microsoft.Extensions.DependencyInjection;

namespace ControlPlane.Tests.ApiServer.Live;

/// <summary>Tests the hub with the official .NET client. The conformance tests cover the JavaScript client.</summary>
public sealed class LiveHubTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_watch_shows_a_snapshot_then_changes_and_resumes_without_gap_or_repeat(bool isMessagePack)
    {
        var @namespace = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(@namespace, "b");
        await server.CreateConfigMapAsync(@namespace, "a");
        var request = new LiveRequest { ApiVersion = "v1", Kind = "ConfigMap", Namespace = @namespace };
        string? resume;
        await using (var first = await ConnectAsync(ServerFixture.AdminToken, isMessagePack))
        {
            await using var events = first.StreamAsync<LiveEvent>("Watch", request).GetAsyncEnumerator();
            // The snapshot is in revision order, so a client can resume from any event.
            Assert.Equal("ADDED b", await NextAsync(events));
            Assert.Equal("ADDED a", await NextAsync(events));
            Assert.Equal("BOOKMARK", (await NextAsync(events)).TrimEnd());
            await server.CreateConfigMapAsync(@namespace, "c");
            Assert.Equal("ADDED c", await NextAsync(events));
            resume = events.Current.ResourceVersion;
        }

        await server.CreateConfigMapAsync(@namespace, "d");
        await server.SendAsync("DELETE", $"/api/v1/namespaces/{@namespace}/configmaps/a");
        await using var second = await ConnectAsync(ServerFixture.AdminToken, isMessagePack);
        await using var more = second.StreamAsync<LiveEvent>("Watch", request with { ResourceVersion = resume })
            .GetAsyncEnumerator();
        Assert.Equal("ADDED d", await NextAsync(more));
        Assert.Equal("DELETED a", await NextAsync(more));
    }

    [Fact]
    public async Task A_revoked_token_closes_the_connection_with_the_reason()
    {
        var accounts = $"/api/v1/namespaces/{await server.NewNamespaceAsync()}/serviceaccounts";
        await server.SendAsync("POST", accounts, """{"metadata":{"name":"board"}}""");
        var (_, issued) = await server.SendAsync("POST", $"{accounts}/board/token", """{"spec":{}}""");
        await using var connection = await ConnectAsync($"{issued!["status"]!["token"]}", isMessagePack: false);
        var closed = new TaskCompletionSource<Exception?>();
        connection.Closed += error => Task.FromResult(closed.TrySetResult(error));
        // A response shows that the server has finished connecting.
        await Assert.ThrowsAsync<HubException>(() => connection.InvokeAsync("None"));
        await server.SendAsync("DELETE", $"{accounts}/board");
        Assert.Contains("Unauthorized: the token was revoked", (await closed.Task.OrTimeoutAsync())?.Message);
    }

    [Fact]
    public async Task A_kind_that_users_have_defined_is_watched_until_its_definition_changes()
    {
        const string Definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
        await server.SendAsync("POST", Definitions, """
            {"metadata":{"name":"sites.live.test"},"spec":{"group":"live.test","scope":"Cluster",
            "names":{"plural":"sites","kind":"Site"},"versions":[{"name":"v1","served":true,"storage":true,
            "schema":{"openAPIV3Schema":{"type":"object"}}}]}}
            """);
        await using var connection = await ConnectAsync(ServerFixture.AdminToken, isMessagePack: false);
        await using var events = connection.StreamAsync<LiveEvent>(
            "Watch", new LiveRequest { ApiVersion = "live.test/v1", Kind = "Site" }).GetAsyncEnumerator();
        Assert.Equal("BOOKMARK", (await NextAsync(events)).TrimEnd());
        await server.SendAsync("POST", "/apis/live.test/v1/sites", """{"metadata":{"name":"a"}}""");
        Assert.Equal("ADDED a", await NextAsync(events));
        await server.SendAsync("PATCH", $"{Definitions}/sites.live.test",
            """{"spec":{"names":{"shortNames":["st"]}}}""", "application/merge-patch+json");
        var end = await Assert.ThrowsAsync<HubException>(() => events.MoveNextAsync().AsTask().OrTimeoutAsync());
        Assert.Contains("ServiceUnavailable: the definition of sites.live.test has changed", end.Message);
    }

    [Theory]
    [InlineData("Nonsense", null, null, "the server has no resource \"Nonsense\"")]
    [InlineData(null, null, null, "name what to watch")]
    [InlineData("Pod", "a b", null, "BadRequest: unable to parse requirement")]
    [InlineData("Pod", null, "soon", "resourceVersion \"soon\" is not valid")]
    public async Task An_invalid_request_is_rejected_with_a_clear_message(
        string? kind, string? labels, string? revision, string message)
    {
        await using var connection = await ConnectAsync(ServerFixture.AdminToken, isMessagePack: false);
        var rejection = await Assert.ThrowsAsync<HubException>(() => FirstAsync(
            connection, new LiveRequest { Kind = kind, LabelSelector = labels, ResourceVersion = revision }));
        Assert.Contains(message, rejection.Message);
    }

    [Theory]
    [InlineData("namepsace", "a", "did you mean \"namespace\"?")]
    [InlineData("labelSelectors", "a", "BadRequest: unknown field \"labelSelectors\": the fields are ")]
    [InlineData("snapshot", "no", "BadRequest: snapshot: \"no\" is invalid; send true or false")]
    [InlineData("resourceVersion", true, "BadRequest: resourceVersion: true is invalid; send a string")]
    [InlineData("Namespace", "a", null)]
    [InlineData("labels", "a=b", "BadRequest: unknown field \"labels\"")]
    [InlineData("name", "a", "BadRequest: unknown field \"name\"")]
    [InlineData("ns", "a", "BadRequest: unknown field \"ns\"")]
    [InlineData("name", null, null)]
    public async Task An_unknown_field_and_a_wrong_type_are_rejected(string key, object? value, string? message)
    {
        foreach (var isMessagePack in (bool[])[false, true])
        {
            await using var connection = await ConnectAsync(ServerFixture.AdminToken, isMessagePack);
            var request = new Dictionary<string, object?> { ["kind"] = "Pod", [key] = value };
            var rejection = await Record.ExceptionAsync(() => FirstAsync(connection, request));
            if (message is null) Assert.Null(rejection);
            else Assert.Contains(message, rejection?.Message);
        }
    }

    [Theory]
    [InlineData("/hubs/events?kind=Pod&namepsace=a")]
    [InlineData("/hubs/events?kind=Pod&labels=a")]
    [InlineData(ProblemReport.Path + "?ns=a")]
    public async Task An_unknown_query_parameter_is_rejected(string path) =>
        Assert.Equal(400, (await server.SendAsync("GET", path)).Code);

    [Fact]
    public async Task The_hub_authenticates_like_REST()
    {
        await using var joe = await ConnectAsync(ServerFixture.NobodyToken, isMessagePack: false);
        var rejection = await Assert.ThrowsAsync<HubException>(() => FirstAsync(
            joe, new LiveRequest { Kind = "Secret" }));
        Assert.Contains("User \"joe\" cannot list resource \"secrets\"", rejection.Message);
        await Assert.ThrowsAnyAsync<Exception>(() => ConnectAsync(null, isMessagePack: false));
    }

    private static async Task FirstAsync(HubConnection connection, object request)
    {
        await foreach (var _ in connection.StreamAsync<LiveEvent>("Watch", request)) return;
    }

    private static async Task<string> NextAsync(IAsyncEnumerator<LiveEvent> events)
    {
        Assert.True(await events.MoveNextAsync().AsTask().OrTimeoutAsync());
        var json = events.Current.Object.Json;
        var name = json.IsEmpty
            ? ""
            : JsonNode.Parse(Encoding.UTF8.GetString(json.Span))!["metadata"]!["name"]!.ToString();
        return $"{events.Current.Type} {name}";
    }

    private async Task<HubConnection> ConnectAsync(string? token, bool isMessagePack)
    {
        var builder = new HubConnectionBuilder().WithUrl(
            new Uri(server.Address, LiveHub.Path),
            options => options.AccessTokenProvider = () => Task.FromResult(token));
        if (isMessagePack) builder.AddMessagePackProtocol();
        var connection = builder.Build();
        await connection.StartAsync().OrTimeoutAsync();
        return connection;
    }
}
