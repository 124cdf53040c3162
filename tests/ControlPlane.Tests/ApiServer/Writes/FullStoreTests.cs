using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Harness;
using ControlPlane.Store.Commands;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class FullStoreTests : IAsyncLifetime
{
    private const long QuotaBytes = 4 << 20;
    private const string Merge = "application/merge-patch+json";
    private const string Shop = "/api/v1/namespaces/shop", Blog = "/api/v1/namespaces/blog";
    private const string Pod = """{"metadata":{"name":"web"},"spec":{"containers":[{"name":"a","image":"a"}]}}""";

    private readonly ServerFixture _server = new();
    private HttpClient _member = null!;

    public async ValueTask InitializeAsync()
    {
        await _server.InitializeAsync();
        _member = _server.Client(ServerFixture.NobodyToken);
        await _server.NewNamespaceAsync("shop");
        await _server.NewNamespaceAsync("blog");
        await AssertAsync(201, "POST", "/apis/rbac.authorization.k8s.io/v1/namespaces/shop/rolebindings", """
            {"metadata":{"name":"joe"},"subjects":[{"kind":"User","name":"joe"}],
             "roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"ClusterRole","name":"cluster-admin"}}
            """);
        await SetQuotaAsync(QuotaBytes);
    }

    public async ValueTask DisposeAsync()
    {
        _member.Dispose();
        await _server.DisposeAsync();
    }

    [Fact]
    public async Task A_full_store_rejects_writes_with_a_reason_and_deletes_free_space()
    {
        const string Path = "/api/v1/namespaces/kube-system/configmaps";
        await _server.CreateConfigMapAsync("kube-system", "old");
        await SetQuotaAsync(_server.Host.Shares.UsedBytes + 50);

        var response = await AssertAsync(507, "POST", Path, """{"metadata":{"name":"new"}}""");

        Assert.Equal("InsufficientStorage", response!["reason"]!.ToString());
        Assert.Contains("quota", response["message"]!.ToString());
        await AssertAsync(200, "DELETE", Path + "/old");
        await AssertAsync(201, "POST", Path, """{"metadata":{"name":"new"}}""");
    }

    [Theory]
    [InlineData(20_000)]
    [InlineData(1)]
    public async Task A_team_is_rejected_at_four_fifths_of_what_the_others_leave_and_they_can_still_write(int size)
    {
        var leftBytes = QuotaBytes - _server.Host.Shares.UsedBytes;

        var (count, message) = await FillAsync(size);

        Assert.InRange(count * Math.Max(size, StoreUsage.ObjectBytesMin), leftBytes * 0.76, leftBytes * 0.81);
        Assert.Matches("namespace \"shop\" uses .* most of it for configmaps", message);
        await AssertAsync(201, "POST", $"{Blog}/pods", Pod);
        var metrics = await _server.Admin.GetStringAsync("/metrics");
        Assert.Matches("""controlplane_store_share_used_ratio\{namespace="shop"\} (0\.99|1\b)""", metrics);
        Assert.Contains("""controlplane_store_largest_kind_bytes{kind="shop/configmaps"}""", metrics);
        Assert.DoesNotContain("\"blog", metrics);
    }

    [Fact]
    public async Task Concurrent_writes_do_not_exceed_the_share()
    {
        await Task.WhenAll(Enumerable.Range(0, 16).Select(_ => Task.Run(() => FillAsync(200_000))));

        Assert.InRange(Assert.Single(_server.Host.Shares.FindLarge()).UsedRatio, 0.66, 1.0);
    }

    [Fact]
    public async Task At_its_share_a_team_gets_no_new_objects_from_anyone_but_can_change_its_own()
    {
        await AssertAsync(201, "POST", $"{Shop}/configmaps", ConfigMap("\"name\":\"kept\"", 5000));
        await FillAsync(20_000);
        await FillAsync(1);

        await AssertAsync(507, "POST", $"{Shop}/pods", Pod);
        var labeled = await ServerFixture.SendAsync(
            _member, "PATCH", $"{Shop}/configmaps/kept", """{"metadata":{"labels":{"a":"b"}}}""", Merge);
        Assert.Equal(200, labeled.Code);
    }

    [Fact]
    public async Task The_remedies_work_at_any_fullness_and_store_nothing_else()
    {
        await AssertAsync(201, "POST", "/api/v1/nodes", """{"metadata":{"name":"n1"}}""");
        await AssertAsync(201, "POST", $"{Shop}/pods", Pod.Replace("\"spec\":{", "\"spec\":{\"nodeName\":\"n1\","));
        var held = ConfigMap("\"name\":\"held\",\"finalizers\":[\"a.dev/a\",\"a.dev/b\"]", 5000);
        await AssertAsync(201, "POST", $"{Shop}/configmaps", held);
        await SetQuotaAsync(1);

        Assert.Equal(200, await AsMemberAsync("DELETE", "/pods/web"));
        Assert.Equal(200, await AsMemberAsync("DELETE", "/configmaps/held"));
        Assert.Equal(507, await AsMemberAsync("PATCH", "/configmaps/held", """{"data":{"b":"more"}}"""));
        Assert.Equal(200, await AsMemberAsync(
            "PATCH", "/configmaps/held", """{"metadata":{"finalizers":["a.dev/a"]}}"""));
        await AssertAsync(200, "PATCH", "/api/v1/nodes/n1", """{"spec":{"unschedulable":true}}""");
        await AssertAsync(
            201, "POST", $"{Shop}/resourcequotas", """{"metadata":{"name":"stop"},"spec":{"hard":{"pods":"0"}}}""");
        await AssertAsync(200, "DELETE", "/apis/rbac.authorization.k8s.io/v1/namespaces/shop/rolebindings/joe");
        await AssertAsync(200, "DELETE", Shop);
        await AssertAsync(507, "POST", $"{Blog}/configmaps", """{"metadata":{"name":"new"}}""");
    }

    [Fact]
    public async Task A_teams_oldest_events_are_deleted_to_make_space_whatever_times_they_state()
    {
        await SetQuotaAsync(2 * QuotaBytes);
        for (var index = 0; index < 30; index++)
        {
            // The names sort in the opposite order of the writes.
            await AssertAsync(201, "POST", $"{Shop}/events", $$"""
                {"metadata":{"name":"e{{99 - index}}"},"involvedObject":{"namespace":"shop"},
                 "lastTimestamp":"20{{99 - index}}-01-01T00:00:00Z","message":"{{new string('a', 100_000)}}"}
                """);
        }

        await SetQuotaAsync(QuotaBytes);

        await Eventually.UntilAsync(
            async () => (await _server.SendAsync("GET", $"{Shop}/events/e99")).Code == 404, () => "no event expired");
        await AssertAsync(200, "GET", $"{Shop}/events/e70");
        await AssertAsync(201, "POST", $"{Shop}/configmaps", ConfigMap("\"name\":\"large\"", 300_000));
    }

    [Fact]
    public async Task Usage_that_follows_the_changes_equals_a_recount()
    {
        var followed = new StoreUsage();
        var random = new Random(1);
        for (var step = 0; step < 200; step++)
        {
            var path = $"{(step % 3 == 0 ? Shop : Blog)}/configmaps";
            var name = $"m{random.Next(4)}";
            var body = ConfigMap($"\"name\":\"{name}\"", random.Next(4000));
            var method = ((string[])["POST", "PUT", "DELETE"])[random.Next(3)];
            await _server.SendAsync(
                method, method == "POST" ? path : $"{path}/{name}", method == "DELETE" ? null : body);
            var view = _server.Store.Latest;
            var recounted = new StoreUsage();
            recounted.Advance(view);
            followed.Advance(view);
            Assert.Equal(recounted.TotalBytes, followed.TotalBytes);
            Assert.Equal(Rows(recounted), Rows(followed));
        }

        static IEnumerable<string> Rows(StoreUsage usage) => usage.Namespaces
            .SelectMany(one => one.Value.Kinds, (one, kind) => $"{one.Key} {one.Value.Bytes} {kind}").Order();
    }

    private static string ConfigMap(string metadata, int size) =>
        $$$"""{"metadata":{{{{metadata}}}},"data":{"a":"{{{new string('a', size)}}}"}}""";

    private async Task<(int Count, string Message)> FillAsync(int size)
    {
        var body = ConfigMap("\"generateName\":\"fill-\"", size);
        for (var count = 0; ; count++)
        {
            var (code, response) = await ServerFixture.SendAsync(_member, "POST", $"{Shop}/configmaps", body);
            if (code == 507) return (count, response!["message"]!.ToString());
            Assert.Equal(201, code);
        }
    }

    private async Task<int> AsMemberAsync(string method, string path, string? patch = null) =>
        (await ServerFixture.SendAsync(_member, method, Shop + path, patch, Merge)).Code;

    private async Task<JsonNode?> AssertAsync(int expected, string method, string path, string? body = null)
    {
        var (code, response) =
            await _server.SendAsync(method, path, body, method == "PATCH" ? Merge : "application/json");
        Assert.True(code == expected, $"{method} {path}: {code} {response?["message"]}");
        return response;
    }

    private async Task SetQuotaAsync(long bytes) =>
        await _server.Store.ProposeAsync(new SetQuota(bytes), CancellationToken.None);
}
