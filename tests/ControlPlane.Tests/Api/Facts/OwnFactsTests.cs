using System.Text.Json.Nodes;
using ControlPlane.Api.Facts;
using ControlPlane.Harness;
using ControlPlane.Replica;

namespace ControlPlane.Tests.Api.Facts;

/// <summary>
/// Keeps <c>controlplane.json</c> current, and compatible with <c>released.json</c>, its copy from the last release.
/// </summary>
public sealed class OwnFactsTests
{
    private const string Generated = "src/ControlPlane.Api/Facts/controlplane.json";

    private readonly string _current = OwnFactsGenerator.Generate(typeof(OwnKindAttribute).Assembly);

    private readonly JsonNode _released =
        JsonNode.Parse(Repository.Read("tests/ControlPlane.Tests/Api/Facts/released.json"))!;

    [Fact]
    public void The_generated_file_matches_the_records()
    {
        if (Environment.GetEnvironmentVariable("UPDATE_GOLDEN") == "1")
        {
            File.WriteAllText(Path.Combine(Repository.Root, Generated), _current);
        }

        Assert.True(_current == Repository.Read(Generated), $"{Generated} is stale; run this with UPDATE_GOLDEN=1");
    }

    [Fact]
    public void Released_schemas_descriptions_and_field_numbers_are_unchanged() =>
        Assert.Empty(Changes(_released, JsonNode.Parse(_current), ""));

    [Fact]
    public void Every_kind_and_field_that_is_not_released_needs_the_current_version_level() =>
        Assert.Empty(Ungated(JsonNode.Parse(_current)!));

    [Fact]
    public void A_renumbered_field_and_additions_without_a_level_are_detected()
    {
        var faulty = JsonNode.Parse(OwnFactsGenerator.Generate(typeof(Gadget).Assembly))!;
        Assert.Equal(["Gadget", "PortRange.inserted"], Ungated(faulty));
        Assert.Equal(["/end"],
            Changes(_released.At("protobuf", Name("PortRange")), faulty.At("protobuf", Name("PortRange")), ""));
        Assert.Equal("A Gadget with a level.", faulty.Text("descriptions", Name("Widget"), ""));
    }

    private static string Name(string type) => $"dev.controlplane.v1.{type}";

    // Objects and lists may only grow.
    private static IEnumerable<string> Changes(JsonNode? before, JsonNode? after, string path) => before switch
    {
        JsonObject members => members.SelectMany(one => Changes(one.Value, after.At(one.Key), $"{path}/{one.Key}")),
        JsonArray items when after is JsonArray now =>
            items.All(item => now.Any(one => JsonNode.DeepEquals(one, item))) ? [] : [path],
        _ => JsonNode.DeepEquals(before, after) ? [] : [path],
    };

    // A new nested type needs no level of its own, because it is reachable only through a new kind or field.
    private IEnumerable<string> Ungated(JsonNode facts)
    {
        var kinds = facts.Items("resources").Select(resource => Name(resource.Text("kind"))).ToHashSet();
        foreach (var (type, fields) in facts.Object("protobuf")!)
        {
            var added = _released.Object("protobuf", type) is { } known
                ? fields!.AsObject().Select(field => field.Key).Where(field => !known.Has(field))
                : kinds.Contains(type) ? [""] : [];
            foreach (var field in added.Where(field => facts.Number("levels", type, field) != VersionLevel.Current))
            {
                yield return $"{type.Split('.')[^1]}.{field}".TrimEnd('.');
            }
        }
    }

    /// <summary>A kind without a level.</summary>
    [OwnKind("gadgets")]
    internal sealed record Gadget(PortRange Spec);

    /// <summary>A <see cref="Gadget"/> with a level.</summary>
    [OwnKind("widgets", Since = VersionLevel.Current)]
    internal sealed record Widget;

    /// <summary>A changed copy of a released type.</summary>
    /// <param name="Begin">Unchanged.</param>
    /// <param name="Inserted">Added incorrectly.</param>
    /// <param name="End">Renumbered.</param>
    /// <param name="Appended">Added correctly.</param>
    internal sealed record PortRange(
        int Begin, int Inserted, int End, [property: Field(Since = VersionLevel.Current)] int? Appended);
}
