using System.Text.Json.Nodes;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Reads;

namespace ControlPlane.Tests.ApiServer.Http;

public sealed class IndexedListTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string MergePatch = "application/merge-patch+json";

    [Fact]
    public async Task Repeated_lists_return_what_a_scan_of_the_same_revision_returns()
    {
        var random = new Random(1);
        var pods = $"/api/v1/namespaces/{await server.NewNamespaceAsync()}/pods";
        var count = ListIndexes.ObjectCountMin + 40;
        for (var number = 0; number < count; number++) await CreateAsync(pods, number, random);

        var matchCount = 0;
        for (var step = 0; step < 200; step++)
        {
            await ChangeAsync(pods, random.Next(count), random);
            var path = $"{(step % 5 == 0 ? "/api/v1/pods" : pods)}?{RandomSelector(random)}&limit={random.Next(12)}";
            var (_, indexed) = await server.SendAsync("GET", path);
            var revision = indexed.Text("metadata", "resourceVersion");
            var (_, scanned) =
                await server.SendAsync("GET", $"{path}&resourceVersion={revision}&resourceVersionMatch=Exact");
            Assert.Equal(scanned!["items"]!.ToJsonString(), indexed!["items"]!.ToJsonString());
            Assert.Equal(
                scanned.Text("metadata", "continue").Length, indexed.Text("metadata", "continue").Length);
            matchCount += indexed.Count("items");
        }

        Assert.True(matchCount > 200, $"only {matchCount} matches");
    }

    [Fact]
    public async Task Metadata_is_listed_in_protobuf()
    {
        var space = await server.NewNamespaceAsync();
        var created = await server.CreateConfigMapAsync(space, "a");
        using var request = new HttpRequestMessage(HttpMethod.Get, $"/api/v1/namespaces/{space}/configmaps");
        request.Headers.TryAddWithoutValidation(
            "Accept", "application/vnd.kubernetes.protobuf;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1");
        var token = TestContext.Current.CancellationToken;
        using var response = await server.Admin.SendAsync(request, token);
        var list = ProtobufTranscoder.Decode(await response.Content.ReadAsByteArrayAsync(token));
        Assert.Equal("PartialObjectMetadataList", list.Text("kind"));
        Assert.True(JsonNode.DeepEquals(created["metadata"], list.Items("items").Single()["metadata"]));
    }

    // There are more keys than indexes, so some are evicted.
    private static string RandomSelector(Random random) => random.Next(5) switch
    {
        0 => "fieldSelector=status.phase=Failed",
        1 => $"labelSelector=other-{random.Next(ListIndexes.IndexCountMax)}=x",
        2 => $"labelSelector=app=a{random.Next(10)}&fieldSelector=status.phase=Pending",
        _ => $"labelSelector=app=a{random.Next(10)}",
    };

    private async Task ChangeAsync(string pods, int number, Random random)
    {
        var pod = $"{pods}/p{number}";
        switch (random.Next(4))
        {
            case 0:
                await server.SendAsync("DELETE", pod);
                await CreateAsync(pods, number, random);
                break;
            case 1:
                await server.SendAsync("PATCH", $"{pod}/status", """{"status":{"phase":"Failed"}}""", MergePatch);
                break;
            default:
                var value = random.Next(3) == 0 ? "null" : $"\"a{random.Next(10)}\"";
                await server.SendAsync("PATCH", pod, $$"""{"metadata":{"labels":{"app":{{value}} } } }""", MergePatch);
                break;
        }
    }

    private async Task CreateAsync(string pods, int number, Random random)
    {
        var (code, _) = await server.SendAsync("POST", pods, $$"""
            {"metadata":{"name":"p{{number}}","labels":{"app":"a{{random.Next(10)}}"} },
             "spec":{"containers":[{"name":"a","image":"i"}]} }
            """);
        Assert.Equal(201, code);
    }
}
