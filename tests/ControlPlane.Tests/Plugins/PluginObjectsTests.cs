using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Roles;
using ControlPlane.Api.Patches;
using ControlPlane.Cli.Plugins;
using ControlPlane.PluginHosting;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Plugins;

public sealed class PluginObjectsTests
{
    [Fact]
    public void A_new_version_keeps_the_settings_that_no_flag_changes()
    {
        var none = ImmutableSortedDictionary<string, string>.Empty;
        var rights = new NamespaceRights(["blog", "shop"], [new("", "secrets", ["get"], [])]);
        var earlier = none.Add("A", "1").Add("B", "1").Add("C", "1");
        var variables = PluginSettingOptions.ToVariables(earlier, 1 << 30, rights);
        var changes = new PluginSettingChanges(new(none.Add("B", "2"), ["wiki"], null), ["C"], ["blog"]);
        var revision = new PluginRevision("v", 1) { Variables = variables, Number = 1 };

        var settings = changes.ApplyTo(revision);

        Assert.Equal(["A=1", "B=2"], settings.Variables.Select(pair => $"{pair.Key}={pair.Value}"));
        Assert.Equal("shop wiki", string.Join(' ', settings.Namespaces));
        Assert.Equal(1 << 30, settings.HeapLimitBytes);
        Assert.Equal(
            "Kept from revision 1: --env A, --allow-in shop, --heap-limit 1024Mi", changes.DescribeKept(revision));
    }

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
