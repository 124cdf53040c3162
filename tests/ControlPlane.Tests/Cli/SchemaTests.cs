using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using ControlPlane.Apps.Settings;
using ControlPlane.Cli.Objects;
using ControlPlane.Harness;

namespace ControlPlane.Tests.Cli;

/// <summary>The schemas for editors. <c>SchemaValidatorTests</c> gives them to an independent validator.</summary>
[Trait("System", "Any")]
public sealed class SchemaTests
{
    [Fact]
    public void The_schema_of_our_kinds_defines_each_type_that_it_refers_to_and_describes_their_fields()
    {
        var schema = KindSchemas.Create();
        var definitions = schema.Object("definitions")!;
        var references = Regex.Matches(schema.ToJsonString(), "\"#/definitions/([^\"]+)\"");
        Assert.Equal(
            definitions.Select(pair => pair.Key).Order(),
            references.Select(match => match.Groups[1].Value).Distinct().Order());
        var spec = definitions.Single(pair => pair.Key.EndsWith(".DatabaseServerSpec", StringComparison.Ordinal)).Value;
        Assert.False(spec.Flag("additionalProperties"));
        Assert.Equal("""["postgres","redis",null]""", spec.At("properties", "engine", "enum")!.ToJsonString());
        Assert.StartsWith("The server to run", spec.Text("properties", "engine", "description"));
    }

    [Fact]
    public void Each_mapping_of_the_Appfile_has_its_own_schema()
    {
        var schema = AppfileSchema.Create();
        Assert.DoesNotContain("Must be a mapping", schema.ToJsonString());
        JsonNode? Web(params string[] path) => schema.At("properties", "processes", "properties", "web").At(path);
        Assert.False(Web("additionalProperties").Flag());
        Assert.Equal("Must be a quantity such as 250m.", Web("properties", "cpu", "description").Text());
    }

    [Theory]
    [InlineData("name: shop\n\nform: python:3\n", 3)]
    [InlineData("# ours\nprocesses:\n  web:\n    cpu: 1\n    replicas: many\n", 5)]
    [InlineData("schedules:\n  tidy:\n    command: 'true'\n", 2)]
    public void An_error_in_the_Appfile_has_the_line_of_its_field_or_of_the_parent(string content, int line)
    {
        using var scratch = new Scratch();
        File.WriteAllText(scratch[Appfile.FileName], content);
        var error = Assert.Throws<UserException>(() => Appfile.Read(scratch.DirectoryPath, ["web"]));
        Assert.EndsWith($" (line {line})", error.Message);
    }
}
