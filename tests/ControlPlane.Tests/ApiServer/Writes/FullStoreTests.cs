using ControlPlane.Store.Commands;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class FullStoreTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task A_full_store_rejects_writes_with_a_reason_and_deletes_free_space()
    {
        var @namespace = await server.NewNamespaceAsync();
        await server.CreateConfigMapAsync(@namespace, "old");
        var path = $"/api/v1/namespaces/{@namespace}/configmaps";
        await server.Store.ProposeAsync(new SetQuota(server.Store.Latest.LiveBytes + 50), CancellationToken.None);

        var (code, response) = await server.SendAsync("POST", path, """{"metadata":{"name":"new"}}""");

        Assert.Equal(507, code);
        Assert.Equal("InsufficientStorage", response!["reason"]!.ToString());
        Assert.Contains("quota", response["message"]!.ToString());
        Assert.Equal(200, (await server.SendAsync("DELETE", path + "/old")).Code);
        Assert.Equal(201, (await server.SendAsync("POST", path, """{"metadata":{"name":"new"}}""")).Code);
    }
}
