using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Records;
using ControlPlane.Api.Resources;
using ControlPlane.Plugin;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Plugin;

/// <summary>Tests installing a plug-in's CustomResourceDefinitions on a server.</summary>
public sealed class DefinitionInstallerTests
{
    private static readonly ResourceKey Key = new(CustomResourceDefinition.Resource, null, "shops.example.dev");

    private readonly TestApi _api = new();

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

    private Task InstallAsync(Manifest definition) => new DefinitionInstaller(_api, TimeProvider.System)
        .InstallAsync(definition, TestContext.Current.CancellationToken);

    public sealed record Nothing(string? Text);

    [Resource("example.dev/v1", "shops", ShortNames = ["sh"])]
    public sealed record First : Custom<First, Nothing, Nothing>;
}
