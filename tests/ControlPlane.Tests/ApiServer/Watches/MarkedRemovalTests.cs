using System.Text.Json.Nodes;

namespace ControlPlane.Tests.ApiServer.Watches;

public sealed class MarkedRemovalTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task A_watch_that_resumes_from_the_mark_still_gets_the_removal()
    {
        var pods = await CreatePodAsync();
        using var watch = await WatchStream.OpenAsync(server, $"{pods}?watch=true");
        await watch.NextAsync();
        await server.SendAsync("DELETE", $"{pods}/p");
        var marking = await watch.NextAsync();
        Assert.Equal("MODIFIED marked", Describe(marking));
        Assert.Equal("DELETED marked", Describe(await watch.NextAsync()));

        var version = marking.Text("object", "metadata", "resourceVersion");
        using var resumed = await WatchStream.OpenAsync(server, $"{pods}?watch=true&resourceVersion={version}");
        Assert.Equal("MODIFIED marked", Describe(await resumed.NextAsync()));
        Assert.Equal("DELETED marked", Describe(await resumed.NextAsync()));
    }

    [Fact]
    public async Task A_pod_that_leaves_the_selector_is_not_marked()
    {
        var pods = await CreatePodAsync();
        using var watch = await WatchStream.OpenAsync(server, $"{pods}?watch=true&labelSelector=a");
        await watch.NextAsync();
        await server.SendAsync(
            "PATCH", $"{pods}/p", """{"metadata":{"labels":null}}""", "application/merge-patch+json");
        Assert.Equal("DELETED unmarked", Describe(await watch.NextAsync()));
    }

    private async Task<string> CreatePodAsync()
    {
        var pods = $"/api/v1/namespaces/{await server.NewNamespaceAsync()}/pods";
        await server.SendAsync("POST", pods,
            """{"metadata":{"name":"p","labels":{"a":"b"}},"spec":{"containers":[{"name":"a","image":"i"}]}}""");
        return pods;
    }

    private static string Describe(JsonObject? change)
    {
        var isMarked = change.Text("object", "metadata", "deletionTimestamp").Length > 0;
        return $"{change.Text("type")} {(isMarked ? "marked" : "unmarked")}";
    }
}
