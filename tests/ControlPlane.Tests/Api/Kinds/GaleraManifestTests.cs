using ControlPlane.Client.Yaml;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Api.Kinds;

public sealed class GaleraManifestTests
{
    private const string Manifest = "manifests/tenants/galera.yaml";

    [Theory]
    [InlineData("first-start.galera", "starts a group")]
    [InlineData("first-start.galera galera-1.galera", "joins")]
    [InlineData("galera-2.galera", "joins")]
    [InlineData("", "waits")]
    public async Task An_empty_first_member_starts_a_group_only_at_the_first_start(string hosts, string expected)
    {
        using var scratch = new Scratch();
        var set = YamlDocuments.Read(Repository.Read(Manifest), Manifest)
            .Single(one => one.Root.Text("kind") == "StatefulSet").Root;
        var start = set.Items("spec", "template", "spec", "containers").Single().Texts("command")[^1];
        var script = $$"""
            HOSTNAME=galera-0
            getent() { [[ " {{hosts}} " = *" $2 "* ]]; }
            sleep() { echo waits; exit; }
            mariadb-install-db() { :; }
            mariadbd() { if [[ $* = *--wsrep-new-cluster* ]]; then echo starts a group; else echo joins; fi; }
            {{start.Replace("/data/", "./").Replace("exec mariadbd", "mariadbd")}}
            """;

        var result = await BinaryProcess.RunAsync("bash", scratch.DirectoryPath, null, ["-ec", script]);

        Assert.Equal(expected, result.Output.Trim().Split('\n')[^1]);
    }
}
