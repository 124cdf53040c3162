using System.Collections.Immutable;
using System.ComponentModel;
using System.ComponentModel.DataAnnotations;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Records;
using ControlPlane.Tests.InMemory;

namespace ControlPlane.Tests.Api.Records;

/// <summary>Tests the CustomResourceDefinitions generated from records.</summary>
public sealed class RecordDefinitionTests
{
    [Fact]
    public void A_record_makes_the_definition_of_its_kind()
    {
        Assert.Equal(
            JsonNode.Parse("""
                {"type": "object", "required": ["spec"], "properties": {
                  "spec": {"type": "object", "required": ["html"], "properties": {
                    "html": {"type": "string", "description": "The page."},
                    "port": {"type": "integer", "format": "int32", "minimum": 1, "maximum": 65535, "default": 8080},
                    "mode": {"type": "string", "enum": ["Fast", "Safe"], "default": "Safe"},
                    "hosts": {"type": "array", "items": {"type": "string"}, "default": []},
                    "labels": {"type": "object", "additionalProperties": {"type": "string"}},
                    "limits": {"type": "object",
                      "properties": {"cpu": {"type": "number"}, "until": {"type": "string", "format": "date-time"}}, "required": ["cpu"]}
                  }},
                  "status": {"type": "object", "properties": {"ready": {"type": "boolean"}}}
                }}
                """),
            Shop.Definition().Document["spec"]!["versions"]![0]!["schema"]!["openAPIV3Schema"]!,
            JsonNode.DeepEquals);
    }

    [Fact]
    public void The_server_accepts_the_definition_and_its_objects_round_trip()
    {
        var api = new TestApi();
        var definition = api.Create(CustomResourceDefinition.Resource, Shop.Definition().Document);
        Assert.True(definition.As<CustomResourceDefinition>().IsEstablished);
        var kind = ControlPlane.Api.Definitions.CustomDefinition.Read(definition)!.Served[0];
        Assert.Equal(Shop.Resource, kind);
        var made = api.Create(kind, (JsonObject)JsonNode.Parse(
            """{"metadata":{"name":"s"},"spec":{"html":"hi","limits":{"cpu":1.5}}}""")!);
        var shop = made.As<Shop>();
        Assert.Equal(new ShopSpec("hi", 8080, Mode.Safe, shop.Spec.Hosts, null, new(1.5, null)), shop.Spec);
        Assert.Empty(shop.Spec.Hosts);
        Assert.Null(shop.Status);
    }

    [Fact]
    public void An_invalid_record_fails_with_a_specific_error()
    {
        Assert.Equal(
            "Nameless has no [Resource] attribute: write [Resource(\"example.dev/v1\", \"namelesss\")] above it",
            ProblemOf(() => Nameless.Resource));
        Assert.StartsWith(
            "[Resource] on Groupless has the invalid API version \"v1\"", ProblemOf(() => Groupless.Resource));
        Assert.StartsWith("spec.next is a Tree inside a Tree", ProblemOf(Endless.Definition));
        Assert.StartsWith("spec.wait has the type TimeSpan", ProblemOf(Waiting.Definition));
    }

    [Fact]
    public void A_record_is_written_as_kubernetes_reads_it()
    {
        var shop = new Shop { Metadata = new() { Name = "s" }, Spec = new("hi", 1, Mode.Fast, [], null, null) };
        Assert.Equal(
            """{"metadata":{"name":"s"},"spec":{"html":"hi","port":1,"mode":"Fast"}}""",
            JsonSerializer.Serialize(shop, Shop.TypeInfo));
        Assert.Equal("Shop", ((IResource)shop).ToManifest().Document["kind"]!.ToString());
    }

    private static string ProblemOf(Func<object> use) => Assert.Throws<ArgumentException>(use).Message;

    public enum Mode
    {
        Fast,
        Safe,
    }

    [Resource("example.dev/v1", "shops", ShortNames = ["sh"])]
    public sealed record Shop : Custom<Shop, ShopSpec, ShopStatus>;

    public sealed record ShopSpec(
        [property: Description("The page.")] string Html,
        [Range(1, 65535), Column] int Port = 8080,
        Mode Mode = Mode.Safe,
        ImmutableArray<string> Hosts = default,
        IReadOnlyDictionary<string, string>? Labels = null,
        Limits? Limits = null);

    public sealed record Limits(double Cpu, DateTimeOffset? Until);

    public sealed record ShopStatus(bool Ready);

    public sealed record Nameless : Custom<Nameless, Limits, Limits>;

    [Resource("v1", "groupless")]
    public sealed record Groupless : Custom<Groupless, Limits, Limits>;

    public sealed record Tree(string Name, Tree? Next);

    [Resource("example.dev/v1", "endlesses")]
    public sealed record Endless : Custom<Endless, Tree, Limits>;

    public sealed record Delay(TimeSpan Wait);

    [Resource("example.dev/v1", "waitings")]
    public sealed record Waiting : Custom<Waiting, Delay, Limits>;
}
