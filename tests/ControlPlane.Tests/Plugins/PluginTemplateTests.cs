using ControlPlane.Cli.Plugins;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Plugins;

/// <summary>Tests the file and the package that <c>controlplane plugin new</c> writes.</summary>
public sealed class PluginTemplateTests
{
    [Theory]
    [InlineData("website", "Website", "websites")]
    [InlineData("nightly-backup.cs", "NightlyBackup", "nightlybackups")]
    [InlineData("policy", "Policy", "policies")]
    [InlineData("mailbox", "Mailbox", "mailboxes")]
    public void A_name_becomes_a_kind(string name, string kind, string plural)
    {
        var template = PluginTemplate.For(name);
        Assert.Equal((kind, plural), (template.Kind, template.Plural));
        var text = template.Render();
        Assert.StartsWith("#:package ControlPlane.Plugin@0\n", text);
        Assert.Contains(
            $"[Resource(\"example.dev/v1\", \"{plural}\")]\npublic sealed record {kind} : Custom<{kind}, ", text);
    }

    [Theory]
    [InlineData("")]
    [InlineData("Website")]
    [InlineData("../x")]
    [InlineData("a--b")]
    [InlineData("9lives")]
    public void An_invalid_name_is_rejected(string name) =>
        Assert.Contains("is not a valid name", Assert.Throws<InputException>(() => PluginTemplate.For(name)).Message);

    [Fact]
    public void A_built_in_kind_is_rejected() => Assert.Contains(
        "Service already exists", Assert.Throws<InputException>(() => PluginTemplate.For("service")).Message);

    [Fact]
    public void The_package_is_unpacked_once_and_replaced_when_it_differs()
    {
        using var scratch = new Scratch();
        PluginPackage.Unpack(scratch.DirectoryPath);
        var directory = Path.Combine(scratch.DirectoryPath, "controlplane.plugin", PluginPackage.DirectoryName);
        Assert.Equal(
            [
                "ControlPlane.Api.dll", "ControlPlane.Client.dll", "ControlPlane.Controllers.Runtime.dll",
                "ControlPlane.Platform.dll", "ControlPlane.Plugin.dll", "SharpYaml.dll",
            ],
            Directory.GetFiles(Path.Combine(directory, "lib", "net11.0"), "*.dll").Select(Path.GetFileName).Order());
        var specification = Path.Combine(directory, "controlplane.plugin.nuspec");
        File.WriteAllText(specification, "mine");
        PluginPackage.Unpack(scratch.DirectoryPath);
        Assert.Equal("mine", File.ReadAllText(specification));
        File.WriteAllText(Path.Combine(directory, ".nupkg.metadata"), "of another build");
        PluginPackage.Unpack(scratch.DirectoryPath);
        Assert.Contains("<id>ControlPlane.Plugin</id>", File.ReadAllText(specification));
    }

    [Fact]
    public void The_versions_that_existing_plug_ins_name_share_the_packages_files()
    {
        using var scratch = new Scratch();
        PluginPackage.Unpack(scratch.DirectoryPath);
        var versions = Directory.GetDirectories(scratch["controlplane.plugin"]);
        Assert.Equal(["0.0.0", "0.2.0", "0.7.0", "0.7.0-dev"], versions.Select(Path.GetFileName).Order());

        const string Assembly = "lib/net11.0/ControlPlane.Api.dll";
        File.WriteAllText(scratch[$"controlplane.plugin/0.0.0/{Assembly}"], "changed");
        Assert.All(versions, version => Assert.Equal("changed", File.ReadAllText(Path.Combine(version, Assembly))));
    }

    [Fact]
    public async Task Several_commands_can_unpack_the_package_at_once()
    {
        using var scratch = new Scratch();
        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => Task.Factory.StartNew(
            () => PluginPackage.Unpack(scratch.DirectoryPath), default, TaskCreationOptions.LongRunning,
            TaskScheduler.Default)));
        Assert.All(Directory.GetDirectories(scratch["controlplane.plugin"]),
            version => Assert.True(File.Exists(Path.Combine(version, "lib", "net11.0", "ControlPlane.Api.dll"))));
    }

    [Fact]
    public void A_plug_in_sees_every_typed_kind_without_a_using()
    {
        using var scratch = new Scratch();
        PluginPackage.Unpack(scratch.DirectoryPath);
        var props = File.ReadAllText(
            scratch[$"controlplane.plugin/{PluginPackage.DirectoryName}/build/ControlPlane.Plugin.props"]);
        var kinds = typeof(IResource).Assembly.GetExportedTypes()
            .Where(type => type.GetInterfaces().Contains(typeof(IResource))).ToList();
        Assert.NotEmpty(kinds);
        Assert.All(kinds, kind => Assert.Contains($"<Using Include=\"{kind.Namespace}\" />", props));
    }
}
