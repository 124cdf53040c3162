using System.Text.Json.Nodes;

namespace ControlPlane.Tests.ApiServer.Writes;

public sealed class OwnerPreconditionTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    [Fact]
    public async Task An_object_is_created_only_while_its_controller_has_the_version_that_the_client_saw()
    {
        var @namespace = await server.NewNamespaceAsync();
        var maps = $"/api/v1/namespaces/{@namespace}/configmaps";
        var owner = await server.CreateConfigMapAsync(@namespace, "owner");
        var seen = owner["metadata"]!["resourceVersion"];
        Assert.Equal(201, (await server.SendAsync("POST", $"{maps}?ownerVersion={seen}", Owned("a", owner))).Code);

        await server.SendAsync("PATCH", $"{maps}/owner", """{"data":{"x":"1"}}""", "application/merge-patch+json");
        var (code, response) = await server.SendAsync("POST", $"{maps}?ownerVersion={seen}", Owned("b", owner));
        Assert.Equal(409, code);
        Assert.Equal("Conflict", (string?)response!["reason"]);
        Assert.Contains("configmaps \"owner\", has changed", (string?)response["message"], StringComparison.Ordinal);
        Assert.Equal(404, (await server.SendAsync("GET", $"{maps}/b")).Code);

        await server.SendAsync("DELETE", $"{maps}/owner");
        Assert.Equal(409, (await server.SendAsync("POST", $"{maps}?ownerVersion={seen}", Owned("b", owner))).Code);
    }

    [Fact]
    public async Task A_version_without_a_controller_is_rejected()
    {
        var @namespace = await server.NewNamespaceAsync();
        var path = $"/api/v1/namespaces/{@namespace}/configmaps?ownerVersion=7";
        var (code, response) = await server.SendAsync("POST", path, """{"metadata":{"name":"a"}}""");
        Assert.Equal(400, code);
        Assert.Contains("names no controller", (string?)response!["message"], StringComparison.Ordinal);
    }

    private static string Owned(string name, JsonNode owner) => new JsonObject
    {
        ["metadata"] = new JsonObject
        {
            ["name"] = name,
            ["ownerReferences"] = new JsonArray(new JsonObject
            {
                ["apiVersion"] = "v1",
                ["kind"] = "ConfigMap",
                ["name"] = "owner",
                ["uid"] = (string?)owner["metadata"]!["uid"],
                ["controller"] = true,
            }),
        },
    }.ToJsonString();
}
