using ControlPlane.Agent.Pods.Environments;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Client.Configuration;
using ControlPlane.Client.Http;
using ControlPlane.Harness;
using ControlPlane.Tests.ApiServer;

namespace ControlPlane.Tests.Agent.Volumes;

public sealed class SourceWatchTests(ServerFixture server) : IClassFixture<ServerFixture>, IAsyncLifetime
{
    private static readonly SourceName Login = new(SourceKind.Secret, "login");

    private readonly HttpResourceClient _agent =
        new(new ApiConnection(new ClientConfig
        {
            Servers = [server.Address],
            BearerToken = () => ServerFixture.NodeToken,
        }));

    private string _space = "";

    private string Root => $"/api/v1/namespaces/{_space}";

    public async ValueTask InitializeAsync()
    {
        _space = await server.NewNamespaceAsync();
        await server.SendAsync("POST", $"{Root}/secrets", """{"metadata":{"name":"login"}}""");
        foreach (var (pod, node) in ((string, string)[])[("a", "n1"), ("b", "n1"), ("foreign", "n2")])
        {
            Assert.Equal(201, (await server.SendAsync("POST", $"{Root}/pods", $$"""
                {"metadata":{"name":"{{pod}}"},"spec":{"nodeName":"{{node}}","containers":[{"name":"c","image":"i"}],
                "volumes":[{"name":"v","secret":{"secretName":"login"} }]} }
                """)).Code);
        }
    }

    [Fact]
    public async Task A_Secret_is_pushed_until_the_last_pod_that_mounts_it_is_gone()
    {
        await using var watches = new SourceWatches(_agent, TimeProvider.System);
        foreach (var pods in (string[][])[["a", "b"], ["b"]])
        {
            await watches.SyncAsync(
                pods.Select(name => (new Pod { Metadata = new() { Namespace = _space, Name = name } }, Login)));
            foreach (var value in (string[])["one", "two"])
            {
                await SetAsync(value);
                await TestAgent.UntilAsync(() => watches.TryGet(_space, Login, out var data)
                    && data!.TryGetString("k", out var seen) && seen == value, () => value);
            }

            await server.SendAsync("DELETE", $"{Root}/pods/{pods[0]}?gracePeriodSeconds=0");
        }

        await watches.SyncAsync([]);
        Assert.False(watches.TryGet(_space, Login, out _));
    }

    [Fact]
    public async Task An_open_watch_gets_no_change_after_its_pod_is_deleted()
    {
        using var timeout = TestTimeout.CreateSource();
        var query = new ListQuery(_space, null, "metadata.name=login") { ForPod = "a" };
        await using var events = _agent.WatchAsync(Secret.Resource, query, 0, timeout.Token).GetAsyncEnumerator();
        Assert.True(await events.MoveNextAsync());
        await server.SendAsync("DELETE", $"{Root}/pods/a?gracePeriodSeconds=0");
        await SetAsync("later");
        var denial = await Assert.ThrowsAsync<ApiException>(async () => await events.MoveNextAsync());
        Assert.Equal(403, denial.Status.Code);
    }

    [Theory]
    [InlineData("ROOT/secrets?pod=a")]
    [InlineData("ROOT/configmaps?pod=a&fieldSelector=metadata.name=login")]
    [InlineData("ROOT/secrets?pod=a&fieldSelector=metadata.name!=login")]
    [InlineData("ROOT/secrets?pod=a&fieldSelector=metadata.name=other")]
    [InlineData("ROOT/secrets?pod=foreign&fieldSelector=metadata.name=login")]
    [InlineData("ROOT/secrets?pod=&fieldSelector=metadata.name=login")]
    [InlineData("ROOT/secrets?fieldSelector=metadata.name=login")]
    [InlineData("/api/v1/secrets?pod=a&fieldSelector=metadata.name=login")]
    public async Task An_agent_lists_and_watches_only_what_a_pod_of_its_node_uses(string path)
    {
        foreach (var suffix in (string[])["", "&watch=1"])
        {
            var request = _agent.Connection.SendAsync(HttpMethod.Get, path.Replace("ROOT", Root) + suffix);
            Assert.Equal(403, (await Assert.ThrowsAsync<ApiException>(() => request)).Status.Code);
        }
    }

    public ValueTask DisposeAsync()
    {
        _agent.Connection.Dispose();
        return ValueTask.CompletedTask;
    }

    private async Task SetAsync(string value) => Assert.Equal(200, (await server.SendAsync("PATCH",
        $"{Root}/secrets/login", $$"""{"stringData":{"k":"{{value}}"} }""", "application/merge-patch+json")).Code);
}
