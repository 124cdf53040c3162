using System.Text;
using ControlPlane.Applying;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Tests.Cli;

public sealed class ManifestsTests
{
    [Fact]
    public async Task Lists_are_flattened_and_directories_read_in_name_order()
    {
        var directory = Directory.CreateTempSubdirectory("manifests");
        try
        {
            File.WriteAllText(Path.Combine(directory.FullName, "b.yaml"),
                "apiVersion: v1\nkind: List\nitems:\n- {apiVersion: v1, kind: Pod, metadata: {name: p}}\n- {apiVersion: v1, kind: Secret, metadata: {name: s}}\n");
            File.WriteAllText(Path.Combine(directory.FullName, "a.json"),
                """{"apiVersion":"batch/v1","kind":"Job","metadata":{"name":"j","namespace":"n"}}""");
            File.WriteAllText(Path.Combine(directory.FullName, "notes.txt"), "not a manifest");
            var read = await Manifests.ReadAsync([directory.FullName, "-"],
                new StringReader("apiVersion: v1\nkind: Node\nmetadata: {name: x}\n"), CancellationToken.None);
            Assert.Equal(["batch/v1 Job n/j", "v1 Pod /p", "v1 Secret /s", "v1 Node /x"],
                read.Select(one => $"{one.Kind} {one.Namespace}/{one.Name}"));
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    [Fact]
    public async Task Standard_input_may_be_utf_16_and_a_typed_list_names_its_items()
    {
        var bytes = Encoding.Unicode.GetBytes(
            "\uFEFFapiVersion: v1\r\nkind: ConfigMapList\r\nitems:\r\n- metadata: {name: a}\r\n");
        var read = await Manifests.ReadAsync(["-"], new StreamReader(new MemoryStream(bytes)), CancellationToken.None);
        Assert.Equal(["v1 ConfigMap a"], read.Select(one => $"{one.Kind} {one.Name}"));
    }

    [Theory]
    [InlineData("apiVersion: v1\nkind: Pod\nmetadata:\n  name:\u00a0x\n", "replace the no-break space")]
    [InlineData("metadata:\n  name: x\nkind: Job\n", "standard input:1: apiVersion is missing or not a string; add it")]
    [InlineData("apiVersion: v1\nkind: 5\n", "standard input:2: kind is missing or not a string")]
    [InlineData("apiVersion: v1\nkind: Pod\nmetadata:\n  namespace: 2024\n", ":4: metadata.namespace is 2024, not a")]
    [InlineData("apiVersion: v1\nkind: Pod\nmetadata: {annotations: [a]}\n", "annotations is [\"a\"], not a map")]
    [InlineData("- a\n", "standard input:1: not an object")]
    [InlineData("apiVersion: v1\nkind: List\nitems: [5]\n", "an item of the list is not an object")]
    public async Task Missing_required_fields_are_reported(string yaml, string expected)
    {
        var error = await Assert.ThrowsAsync<ManifestException>(() =>
            Manifests.ReadAsync(["-"], new StringReader(yaml), CancellationToken.None));
        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Files_without_objects_are_an_error()
    {
        var error = await Assert.ThrowsAsync<UserException>(() =>
            Manifests.ReadAsync(["-"], new StringReader("# nothing\n---\n"), CancellationToken.None));
        Assert.Contains("no objects in -", error.Message, StringComparison.Ordinal);
    }
}
