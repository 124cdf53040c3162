using System.Net;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using Microsoft.Extensions.Time.Testing;

namespace ControlPlane.Tests.Client.Http;

public sealed class ApiConnectionTests
{
    private const string NoLeader = """{"kind":"Status","apiVersion":"v1","status":"Failure","message":"no leader","reason":"ServiceUnavailable","code":503}""";

    private readonly FakeServers _servers = new();
    private readonly FakeTimeProvider _time = new();
    private readonly List<string> _waited = [];

    [Fact]
    public async Task The_client_fails_over_from_an_unreachable_server_and_stays_on_the_next()
    {
        _servers.FailToConnect("a").Respond("b", HttpStatusCode.OK, "1").Respond("b", HttpStatusCode.OK, "2");
        using var connection = Connect("https://a,https://b,https://c");
        await Post(connection);
        await Post(connection);
        Assert.Equal(["POST https://a/x", "POST https://b/x", "POST https://b/x"], _servers.Requests);
    }

    [Fact]
    public async Task The_client_fails_over_to_a_discovered_server()
    {
        _servers.FailToConnect("a").Respond("b", HttpStatusCode.OK, "1");
        using var connection = Connect("https://a");
        connection.LearnServers([new("https://a"), new("https://b")]);
        await Post(connection);
        Assert.Equal(["POST https://a/x", "POST https://b/x"], _servers.Requests);
    }

    [Fact]
    public async Task When_no_server_can_be_reached_the_error_names_them_and_the_kubeconfig()
    {
        _servers.FailToConnect("a").FailToConnect("b");
        using var connection = Connect("https://a,https://b");
        var error = await Assert.ThrowsAsync<ServerUnreachableException>(() => Post(connection));
        Assert.False(error.WasSent);
        Assert.Equal(
            "cannot reach https://a, https://b (from --server): connection refused; is the server running?",
            error.Message);
    }

    [Fact]
    public async Task A_connect_timeout_gets_one_more_round()
    {
        _servers.TimeOut("a").Respond("a", HttpStatusCode.OK, "1").TimeOut("a").TimeOut("a");
        using var connection = Connect("https://a");
        await Post(connection);
        var error = await Assert.ThrowsAsync<ServerUnreachableException>(() => Post(connection));
        Assert.Contains("connecting timed out", error.Message, StringComparison.Ordinal);
        Assert.Equal(4, _servers.Requests.Count);
    }

    [Fact]
    public async Task A_lost_connection_retries_reads_but_not_writes()
    {
        _servers.DropConnection("a").Respond("b", HttpStatusCode.OK, "1");
        using var connection = Connect("https://a,https://b");
        var error = await Assert.ThrowsAsync<ServerUnreachableException>(() => Post(connection));
        Assert.True(error.WasSent);
        Assert.Contains("may or may not have been applied", error.Message, StringComparison.Ordinal);

        _servers.DropConnection("a");
        await connection.FetchAsync(HttpMethod.Get, "/x");
        Assert.Equal("GET https://b/x", _servers.Requests[^1]);
    }

    [Fact]
    public async Task During_a_leader_change_all_servers_are_tried_until_one_succeeds()
    {
        // The old leader is down. The others return 503 until they elect a new one.
        var pause = TimeSpan.FromSeconds(1);
        _servers.FailToConnect("a").Respond("b", HttpStatusCode.ServiceUnavailable, NoLeader, pause)
            .Respond("c", HttpStatusCode.ServiceUnavailable, NoLeader, pause)
            .FailToConnect("a").Respond("b", HttpStatusCode.Created, "{}");
        using var connection = Connect("https://a,https://b,https://c");
        var post = Post(connection);
        await AdvanceUntil(post);
        Assert.Equal(
            ["a", "b", "c", "a", "b"], _servers.Requests.Select(asked => asked["POST https://".Length..^"/x".Length]));
        Assert.Contains(_waited, line => line.Contains("no leader; trying again in 1 s", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_write_is_not_retried_without_Retry_After()
    {
        _servers.Respond("a", HttpStatusCode.ServiceUnavailable, NoLeader);
        using var connection = Connect("https://a");
        var rejection = await Assert.ThrowsAsync<ApiException>(() => Post(connection));
        Assert.Equal("no leader", rejection.Message);
    }

    [Fact]
    public async Task A_status_becomes_an_exception_with_its_causes()
    {
        _servers.Respond("a", HttpStatusCode.UnprocessableEntity, """
            {"kind":"Status","status":"Failure","message":"no","reason":"Invalid","details":{"name":"pi","kind":"Job","causes":[{"reason":"FieldValueInvalid","message":"m","field":"spec.x"}]},"code":422}
            """);
        using var connection = Connect("https://a");
        var status = (await Assert.ThrowsAsync<ApiException>(() => Post(connection))).Status;
        Assert.Equal((422, "Invalid", "no", "pi"), (status.Code, status.Reason, status.Message, status.Details!.Name));
        Assert.Equal([new("FieldValueInvalid", "spec.x", "m")], status.Details.Causes);
    }

    [Fact]
    public async Task An_error_without_a_Status_body_is_reported_by_its_code()
    {
        _servers.Respond("a", HttpStatusCode.NotFound, "<html>nothing here</html>");
        using var connection = Connect("https://a");
        var status = (await Assert.ThrowsAsync<ApiException>(() => Post(connection))).Status;
        Assert.Equal((404, "NotFound", "<html>nothing here</html>"), (status.Code, status.Reason, status.Message));
    }

    [Fact]
    public async Task The_only_server_is_tried_again_after_a_timeout()
    {
        _servers.TimeOut("a").Respond("a", HttpStatusCode.OK, "{}");
        using var connection = Connect("https://a");
        await connection.FetchAsync(HttpMethod.Get, "/x");
        Assert.Equal(["a is not responding, trying again with a longer timeout"], _waited);
    }

    [Fact]
    public async Task The_token_is_sent_and_warnings_are_reported()
    {
        _servers.Respond("a", HttpStatusCode.OK, "{}", warning: "unknown field \\\"spec.x\\\"");
        var warnings = new List<string>();
        using var connection = new ApiConnection(
            ClientConfig.ForToken("https://a", "t0k"), _servers)
        { OnWarning = warnings.Add };
        await Post(connection);
        Assert.Equal("Bearer t0k", _servers.Sent[0].Authorization);
        Assert.Equal(["unknown field \"spec.x\""], warnings);
    }

    private ApiConnection Connect(string servers) =>
        new(ClientConfig.ForToken(servers, ""), _servers, _time) { OnWaiting = _waited.Add };

    private static Task<byte[]> Post(ApiConnection connection) =>
        connection.FetchAsync(HttpMethod.Post, "/x", "{}"u8.ToArray());

    private async Task AdvanceUntil(Task task)
    {
        await Eventually.StepUntilAsync(() => _time.Advance(TimeSpan.FromMilliseconds(100)), () => task.IsCompleted,
            () => $"requested so far: {string.Join(", ", _servers.Requests)}");

        await task;
    }
}
