using System.Text.Json.Nodes;
using ControlPlane.Api.Wire;
using ControlPlane.ApiServer.Formats;
using ControlPlane.Store;
using Record = ControlPlane.Store.Record;

namespace ControlPlane.Tests.ApiServer.Http;

public sealed class ProtobufListTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string Protobuf = "application/vnd.kubernetes.protobuf";

    [Fact]
    public async Task Repeated_lists_of_changing_objects_equal_those_in_json()
    {
        const int Count = 40;
        var random = new Random(1);
        var space = await server.NewNamespaceAsync();
        var path = $"/api/v1/namespaces/{space}/configmaps";
        for (var number = 0; number < Count; number++)
        {
            await server.CreateConfigMapAsync(space, $"m{number}");
            await ResizeAsync($"{path}/m{number}", random);
        }

        for (var step = 0; step < 20; step++)
        {
            await ResizeAsync($"{path}/m{random.Next(Count)}", random);
            var expected = (await server.SendAsync("GET", path)).Item2.Items("items").ToList();
            var whole = await ListAsync(path, Protobuf);
            var partial = await ListAsync(path, $"{Protobuf};as=PartialObjectMetadataList;g=meta.k8s.io;v=v1");
            Assert.Equal(expected.Select(one => one["data"]), whole.Select(one => one["data"]), JsonNode.DeepEquals);
            Assert.Equal(
                expected.Select(one => one["metadata"]), partial.Select(one => one["metadata"]), JsonNode.DeepEquals);
        }
    }

    [Fact]
    public void A_size_is_measured_again_only_for_another_revision_value_or_kind()
    {
        var sizes = new ProtobufSizes(slotCount: 1);
        var kind = new GroupVersionKind("", "v1", "ConfigMap");
        var first = new Record("a"u8.ToArray(), "1"u8.ToArray(), new Revision(1), new Revision(1), 1, LeaseId.None);
        var sibling = first with { Value = "2"u8.ToArray() };
        var later = sibling with { Modified = new Revision(2) };

        Assert.Equal(10, sizes.GetOrAdd(first, kind, _ => 10));
        Assert.Equal(10, sizes.GetOrAdd(first, kind, _ => 11));
        Assert.Equal(12, sizes.GetOrAdd(sibling, kind, _ => 12));
        Assert.Equal(13, sizes.GetOrAdd(later, kind, _ => 13));
        Assert.Equal(14, sizes.GetOrAdd(later, new GroupVersionKind("", "v1", "Secret"), _ => 14));
    }

    private async Task ResizeAsync(string path, Random random)
    {
        var patch = $$"""
            {"metadata":{"annotations":{"a":"{{new string('a', random.Next(300))}}"} },
            "data":{"text":"{{new string('b', random.Next(2000, 8000))}}"} }
            """;
        var (status, _) = await server.SendAsync("PATCH", path, patch, "application/merge-patch+json");
        Assert.Equal(200, (int)status);
    }

    private async Task<List<JsonObject>> ListAsync(string path, string accept)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, path);
        request.Headers.TryAddWithoutValidation("Accept", accept);
        var token = TestContext.Current.CancellationToken;
        using var response = await server.Admin.SendAsync(request, token);
        return [.. ProtobufTranscoder.Decode(await response.Content.ReadAsByteArrayAsync(token)).Items("items")];
    }
}
