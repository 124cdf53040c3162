using System.Text;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Harness;
using ControlPlane.Store;
using ControlPlane.Store.Commands;

namespace ControlPlane.Tests.ApiServer.Storage;

/// <summary>Values written directly to the store, as the etcd port allows.</summary>
public sealed class DamagedValueTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Theory]
    [InlineData("nonsense")]
    [InlineData("")]
    [InlineData("{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"name\":\"b\"}")]
    [InlineData("{\"apiVersion\":\"v1\",\"kind\":\"Secret\",\"metadata\":{\"name\":\"b\"}}")]
    public async Task A_damaged_value_is_left_out_of_lists_and_watches_and_can_be_deleted(string value)
    {
        var @namespace = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(@namespace, "a");
        await PutAsync($"/registry/core/configmaps/{@namespace}/b", value);
        // Without a namespace, this is not a valid object key.
        await PutAsync("/registry/core/configmaps/stray", value);
        await server.CreateConfigMapAsync(@namespace, "c");

        var path = $"/api/v1/namespaces/{@namespace}/configmaps";
        using (var response = await server.Admin.GetAsync(path))
        {
            Assert.Equal(200, (int)response.StatusCode);
            Assert.Contains("1 configmaps left out", response.Headers.GetValues("Warning").Single());
        }

        var list = await server.Host.Client.ListAsync(
            ConfigMap.Resource, new ListQuery { Namespace = @namespace }, CancellationToken.None);
        Assert.Equal(["a", "c"], list.Items.Select(item => item.Name));
        using var deadline = TestTimeout.CreateSource();
        var seen = new List<string>();
        await foreach (var step in server.Host.Client.WatchAsync(
            ConfigMap.Resource, new ListQuery { Namespace = @namespace }, 1, deadline.Token))
        {
            seen.Add(step.Object!.Name);
            if (step.Object.Name == "c") break;
        }

        Assert.Equal(["a", "c"], seen);
        var (code, result) = await server.SendAsync("GET", path + "/b");
        Assert.Equal(500, code);
        Assert.Contains("delete it and create it again", result!["message"]!.ToString());
        Assert.Equal(200, (await server.SendAsync("DELETE", path + "/b")).Code);
        Assert.Equal(404, (await server.SendAsync("GET", path + "/b")).Code);
    }

    [Fact]
    public async Task A_non_canonical_object_is_read_like_any_other()
    {
        var @namespace = await server.NewNamespaceAsync();
        var value = $$"""
            { "kind": "ConfigMap", "data": {"k": "v"}, "apiVersion": "v1",
              "metadata": {"name": "b", "namespace": "{{@namespace}}"} }
            """;
        await PutAsync($"/registry/core/configmaps/{@namespace}/b", value);
        var (_, list) = await server.SendAsync("GET", $"/api/v1/namespaces/{@namespace}/configmaps");
        Assert.Equal("v", Assert.Single(list!["items"]!.AsArray())!["data"]!["k"]!.ToString());
    }

    private Task PutAsync(string key, string value) =>
        server.Store.ProposeAsync(
            new Transaction(
                [], [new Operation.Put(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value), LeaseId.None)], []),
            CancellationToken.None);
}
