using System.Text.Json.Nodes;

namespace ControlPlane.Tests.ApiServer.Storage;

public sealed class EventConversionTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task Events_are_one_set_under_both_apis()
    {
        var @namespace = await server.NewNamespaceAsync();
        var core = $"/api/v1/namespaces/{@namespace}/events";
        var later = $"/apis/events.k8s.io/v1/namespaces/{@namespace}/events";
        var (code, made) = await server.SendAsync("POST", later, $$$"""
            {"metadata":{"name":"e"},"eventTime":"2026-01-02T03:04:05.000000Z","reportingController":"x.io/y","reportingInstance":"y-1","action":"Act","reason":"Why","type":"Normal",
             "note":"told","regarding":{"kind":"Pod","namespace":"{{{@namespace}}}","name":"p"}}
            """);
        Assert.True(code == 201, made?.ToJsonString());
        Assert.Equal(("events.k8s.io/v1", "told"), (made!["apiVersion"]!.ToString(), made["note"]!.ToString()));

        var (_, read) = await server.SendAsync("GET", core + "/e");
        Assert.Equal(
            ("v1", "told", "p", "x.io/y"),
            (
                read!["apiVersion"]!.ToString(), read["message"]!.ToString(),
                read["involvedObject"]!["name"]!.ToString(), read["reportingComponent"]!.ToString()));
        Assert.Null(read["note"]);

        // client-go's recorder counts repetitions this way.
        (code, var patched) = await server.SendAsync(
            "PATCH", later + "/e", """{"series":{"count":2,"lastObservedTime":"2026-01-02T03:05:05.000000Z"}}""",
            "application/strategic-merge-patch+json");
        Assert.True(code == 200, patched?.ToJsonString());
        Assert.Equal("told", patched!["note"]!.ToString());
        var (_, list) = await server.SendAsync("GET", later + "?fieldSelector=regarding.name=p");
        var listed = Assert.Single(list!["items"]!.AsArray())!;
        Assert.Equal(("told", 2), (listed["note"]!.ToString(), listed["series"]!["count"]!.GetValue<int>()));

        using var response = await server.Admin.GetAsync(later + "?watch=1", HttpCompletionOption.ResponseHeadersRead);
        using var lines = new StreamReader(await response.Content.ReadAsStreamAsync());
        Assert.Equal("told", JsonNode.Parse((await lines.ReadLineAsync())!)!["object"]!["note"]!.ToString());
        await server.SendAsync("PATCH", core + "/e", """{"message":"changed"}""", "application/merge-patch+json");
        var change = JsonNode.Parse((await lines.ReadLineAsync())!)!;
        Assert.Equal(
            ("MODIFIED", "events.k8s.io/v1", "changed"),
            (
                change["type"]!.ToString(), change["object"]!["apiVersion"]!.ToString(),
                change["object"]!["note"]!.ToString()));

        Assert.Equal(200, (await server.SendAsync("DELETE", later + "/e")).Code);
        Assert.Equal(404, (await server.SendAsync("GET", core + "/e")).Code);
    }
}
