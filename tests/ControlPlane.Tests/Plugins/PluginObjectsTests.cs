using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.Api.Patches;
using ControlPlane.Cli.Plugins;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Plugins;

public sealed class PluginObjectsTests
{
    [Fact]
    public async Task A_new_version_does_not_restore_view_access_that_was_withdrawn()
    {
        var api = new TestApi();
        var stop = TestContext.Current.CancellationToken;
        var key = new ResourceKey(ClusterRole.Resource, null, (await AddAsync())!);
        Assert.Equal(key.Name, await AddAsync());
        await api.PatchAsync(
            key, null, PatchKind.Merge, """{"metadata":{"labels":null}}"""u8.ToArray(), WriteQuery.Default, stop);
        Assert.Null(await AddAsync());
        Assert.Equal(0, (await api.GetAsync(key, stop)).ToDocument().Count("metadata", "labels"));

        Task<string?> AddAsync() => PluginObjects.AllowViewingAsync(
            api, "db", new(new JsonObject { ["defines"] = new JsonArray("databases.example.dev") }), stop);
    }
}
