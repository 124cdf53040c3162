using ControlPlane.Tests.ApiServer.Authorization;

namespace ControlPlane.Tests.ApiServer.Hosting;

public sealed class MetricsTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task No_label_value_comes_from_the_client()
    {
        await server.SendAsync("INVENTED", "/invented");
        await server.SendAsync("INVENTED", "/api/v1/pods");
        await server.SendAsync("GET", "/apis/invented.example/v1/invented");
        var page = await server.Admin.GetStringAsync("/metrics");
        Assert.DoesNotContain("invented", page, StringComparison.OrdinalIgnoreCase);
        Assert.Contains("apiserver_request_duration_seconds_count{resource=\"other\",verb=\"LIST\"} 1\n", page);
        Assert.Matches("\netcd_debugging_mvcc_keys_total [1-9]", page);
    }

    // Otherwise a former leader would report its last values forever.
    [Fact]
    public async Task A_series_that_is_no_longer_observed_disappears()
    {
        var member = "a";
        server.Host.Metrics.Add("test_lag", "", "member", () => [(member, 1)]);
        server.Host.Metrics.Add("test_a", "", () => member == "a" ? 1 : null);
        Assert.Contains("test_lag{member=\"a\"} 1", await server.Admin.GetStringAsync("/metrics"));
        member = "b";
        Assert.DoesNotMatch("member=\"a\"|\ntest_a ", await server.Admin.GetStringAsync("/metrics"));
    }

    [Fact]
    public async Task The_permission_for_node_metrics_opens_nothing_else_of_the_proxy()
    {
        await server.GrantAsync("scraper", null, "apiGroups: [''], resources: [nodes/metrics], verbs: [get]");
        using var scraper = server.As("scraper");
        Assert.Equal(404, await scraper.CodeAsync("GET", "/api/v1/nodes/absent/proxy/metrics/cadvisor"));
        foreach (var path in (string[])["n/proxy/pods", "n:80/proxy/metrics", "n%253A80/proxy/metrics"])
        {
            Assert.Equal(403, await scraper.CodeAsync("GET", $"/api/v1/nodes/{path}"));
        }
    }
}
