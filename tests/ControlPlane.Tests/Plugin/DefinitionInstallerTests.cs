using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Records;
using ControlPlane.Harness;
using ControlPlane.Plugin;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Plugin;

/// <summary>Tests installing a plug-in's CustomResourceDefinitions on a server.</summary>
public sealed class DefinitionInstallerTests
{
    private static readonly ResourceKey Key = new(CustomResourceDefinition.Resource, null, "shops.example.dev");

    private readonly TestApi _api = new();
    private readonly List<string> _log = [];

    [Fact]
    public async Task A_definition_is_created_once_and_then_follows_the_record()
    {
        await InstallAsync(First.Definition());
        var created = _api.Find(Key)!;
        Assert.True(created.As<CustomResourceDefinition>().IsEstablished);
        await InstallAsync(First.Definition());
        Assert.Equal(created.ResourceVersion, _api.Find(Key)!.ResourceVersion);

        var changed = First.Definition();
        changed.Document["spec"]!["versions"]![0]!["schema"]!["openAPIV3Schema"]!["description"] = "Sells.";
        ((JsonObject)changed.Document["spec"]!["names"]!).Remove("shortNames");
        await InstallAsync(changed);
        var stored = _api.Find(Key)!.ToDocument();
        var version = stored.Items("spec", "versions").Single();
        Assert.Equal("Sells.", version.Text("schema", "openAPIV3Schema", "description"));
        Assert.Null(stored.At("spec", "names", "shortNames"));
    }

    [Fact]
    public async Task Objects_of_an_older_version_stay_readable()
    {
        await InstallAsync(First.Definition());
        var next = First.Definition();
        next.Document["spec"]!["versions"]![0]!["name"] = "v2";
        await InstallAsync(next);
        Assert.Equal(
            ["v2 True", "v1 False"],
            _api.Find(Key)!.ToDocument().Items("spec", "versions")
                .Select(version => $"{version.Text("name")} {version.Flag("storage")}"));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("other")]
    public async Task A_definition_of_someone_else_is_unchanged_until_it_is_marked_as_the_plugins(string? owner)
    {
        var foreign = First.Definition().Document;
        foreign["spec"]!["names"]!["shortNames"] = new JsonArray("theirs");
        if (owner is not null) foreign.Metadata().ObjectOrNew("annotations")["controlplane.dev/plugin"] = owner;
        var created = _api.Create(Key.Resource, foreign);
        Assert.False(await InstallAsync(First.Definition()));
        Assert.Equal(created.ResourceVersion, _api.Find(Key)!.ResourceVersion);
        Assert.Contains("differs from the record", Assert.Single(_log));
        Assert.Contains("kubectl annotate --overwrite crd shops.example.dev controlplane.dev/plugin=shop", _log[0]);

        var marker = JsonNode.Parse("""{"metadata":{"annotations":{"controlplane.dev/plugin":"shop"}}}""")!;
        _api.Patch(Key, marker.AsObject());
        Assert.True(await InstallAsync(First.Definition()));
        Assert.Equal(["sh"], _api.Find(Key)!.ToDocument().Texts("spec", "names", "shortNames"));
    }

    [Fact]
    public async Task An_unmarked_definition_that_equals_the_record_is_no_error()
    {
        _api.Create(Key.Resource, First.Definition().Document);
        Assert.False(await InstallAsync(First.Definition()));
        Assert.Contains("matches the record", Assert.Single(_log));
    }

    [Fact]
    public async Task A_name_conflict_is_an_error_that_names_it()
    {
        await InstallAsync(First.Definition());
        var error = await Assert.ThrowsAsync<ApiException>(() => InstallAsync(Rival.Definition()));
        Assert.Contains("\"sh\" is already in use", error.Message);
    }

    [Fact]
    public async Task A_record_is_checked_against_an_external_definition()
    {
        var definition = First.Definition().Document;
        definition["spec"]!["versions"]![0]!.AsObject().Remove("subresources");
        _api.Create(Key.Resource, definition);
        var probe = new CustomKindProbe(_api, TimeProvider.System, new LineLogger(_log.Add));
        var canceled = TestContext.Current.CancellationToken;
        Assert.False(await probe.WaitAsync(First.Resource, canceled));

        var clusterScoped = First.Resource with { IsNamespaced = false };
        var error = await Assert.ThrowsAsync<ArgumentException>(() => probe.WaitAsync(clusterScoped, canceled));
        Assert.Contains("write IsClusterScoped = false", error.Message);
        var misnamed = First.Resource with { Kind = new("example.dev", "v1", "Shop") };
        error = await Assert.ThrowsAsync<ArgumentException>(() => probe.WaitAsync(misnamed, canceled));
        Assert.Contains("rename Shop to First", error.Message);
    }

    private Task<bool> InstallAsync(Manifest definition) =>
        new DefinitionInstaller(_api, "shop", TimeProvider.System, new LineLogger(_log.Add))
            .InstallAsync(definition, TestContext.Current.CancellationToken);

    [Resource("example.dev/v1", "rivals", ShortNames = ["sh"])]
    public sealed record Rival : Custom<Rival, Nothing, Nothing>;

    public sealed record Nothing(string? Text);

    [Resource("example.dev/v1", "shops", ShortNames = ["sh"])]
    public sealed record First : Custom<First, Nothing, Nothing>;
}
