using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Client.Yaml;
using ControlPlane.Plugin;

namespace ControlPlane.Tests.Plugin;

/// <summary>Tests manifests created from interpolated YAML.</summary>
public sealed class ManifestTextTests
{
    [Fact]
    public void Values_keep_their_type_unless_they_are_quoted()
    {
        var port = 80;
        var names = new[] { "a", "b" };
        var manifest = Manifest.Of<Pod>($$"""
            spec:
              count: {{port}}
              text: "{{port}}"
              url: http://x:{{port}}/{{port:000}}
              names: {{names}}
              {{"key"}}: true
            """);
        Assert.Equal(
            """{"spec":{"count":80,"text":"80","url":"http://x:80/080","names":["a","b"],"key":true}}""",
            manifest.Document.ToJsonString());
        Assert.Equal(Pod.Resource, manifest.Resource);
    }

    [Theory]
    [InlineData("x\nprivileged: true")]
    [InlineData("\", privileged: true, x: \"")]
    [InlineData("{a: b}")]
    [InlineData("# no")]
    [InlineData("true")]
    [InlineData("\uE0000\uE001")]
    public void A_value_cannot_inject_yaml(string text)
    {
        var manifest = Manifest.Of<ConfigMap>($$"""
            data:
              plain: {{text}}
              quoted: "<{{text}}>"
            """);
        var data = manifest.Document["data"]!.AsObject();
        Assert.Equal(2, data.Count);
        Assert.Equal(text, data["plain"]!.GetValue<string>());
        Assert.Equal($"<{text}>", data["quoted"]!.GetValue<string>());
    }

    [Fact]
    public void Invalid_yaml_is_reported_with_its_line() => Assert.StartsWith(
        "the manifest of a Pod:2",
        Assert.Throws<ManifestException>(() => Manifest.Of<Pod>($"spec:\n  a: [1\nb: 2")).Message);
}
