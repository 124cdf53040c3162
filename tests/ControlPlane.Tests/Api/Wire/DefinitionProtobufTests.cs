using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Wire;
using static ControlPlane.Harness.RandomDefinitions;
using static ControlPlane.Tests.Api.Wire.ProtobufTranscoderTests;

namespace ControlPlane.Tests.Api.Wire;

public sealed class DefinitionProtobufTests
{
    private const int Items = 24, AllOf = 25, Not = 28, Unknown = 99;

    private readonly CustomResourceDefinitionRules _rules = new();

    [Fact]
    public void Every_keyword_survives_a_round_trip()
    {
        var seen = new StringBuilder();
        var generated = Enumerable.Range((int)PropertyTest.Seed * 100, 30).Select(seed => Create(seed));
        foreach (var definition in generated.Append(Around("refs", UnsupportedKeywords())))
        {
            _rules.Default(definition);
            var decoded = RoundTrip(definition);
            Assert.True(JsonNode.DeepEquals(definition, decoded), $"{definition}\n{decoded}");
            seen.Append(decoded.ToJsonString());
        }

        var schema = SchemaCatalog.BuiltIn.Get(
            "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps");
        var text = seen.ToString();
        Assert.All(schema.Fields.Keys, keyword => Assert.Contains($"\"{keyword}\":", text));
    }

    [Theory]
    [InlineData("{'not':X}")]
    [InlineData("{'items':X}")]
    [InlineData("{'items':[X]}")]
    [InlineData("{'allOf':[X]}")]
    [InlineData("{'additionalProperties':X}")]
    [InlineData("{'properties':{'a':X}}")]
    [InlineData("{'dependencies':{'a':X}}")]
    [InlineData("{'default':X}")]
    public void Protobuf_has_the_depth_limit_of_JSON(string wrapper)
    {
        for (var schema = "{'required':['a']}"; ; schema = wrapper.Replace("X", schema))
        {
            var definition = Around("deep", Parse(schema));
            var json = Encoding.UTF8.GetBytes(definition.ToJsonString());
            if (Record.Exception(() => DocumentReader.ParseAny(json)) is not null)
            {
                Assert.Contains("60 levels deep", Assert.Throws<ApiException>(() => RoundTrip(definition)).Message);
                return;
            }

            Assert.True(JsonNode.DeepEquals(definition, RoundTrip(definition)));
        }
    }

    [Fact]
    public void A_schema_far_beyond_the_depth_limit_is_rejected_without_decoding_the_rest()
    {
        var heads = new Stack<byte[]>();
        for (long size = 0; heads.Count < 400_000; size += heads.Peek().Length)
        {
            heads.Push(ProtobufWriter.HeadOf(Not, size));
        }

        var body = BodyOf([.. heads.SelectMany(head => head)]);
        ProtobufTranscoder.Decode(BodyOf([]));
        var before = GC.GetAllocatedBytesForCurrentThread();
        Assert.Contains("60 levels deep", RejectionOf(body).Message);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 2L * body.Length);
    }

    [Fact]
    public void What_cannot_be_decoded_is_rejected()
    {
        Assert.Contains("has field number 99", RejectionOf(BodyOf(Field(Unknown, "x"u8))).Message);
        var items = Field(Items, Field(1, []));
        Assert.Contains("has field items twice", RejectionOf(BodyOf([.. items, .. items])).Message);
        var both = Field(Items, [.. Field(1, []), .. Field(2, [])]);
        Assert.Contains("a schema and a list", RejectionOf(BodyOf(both)).Message);
    }

    [Fact]
    public void Unset_fields_count_as_no_values_even_those_of_a_newer_client()
    {
        var unset = Field(AllOf, [.. ((int[])[1, 2, 4, 5, 6, 7, 15, Unknown]).SelectMany(number => Field(number, []))]);
        var decoded = ProtobufTranscoder.Decode(BodyOf([.. Enumerable.Repeat(unset, 20_000).SelectMany(one => one)]));
        Assert.Equal(20_000, RootOf(decoded).Count("allOf"));
    }

    [Fact]
    public void Embedded_documents_share_the_limit_of_values()
    {
        var list = $"[{string.Join(',', new int[60_000])}]";
        var definition = Around("large", Parse($"{{'default':{list},'example':{list}}}"));
        Assert.Equal(413, Assert.Throws<ApiException>(() => RoundTrip(definition)).Status.Code);
    }

    [Fact]
    public void A_mistyped_keyword_draws_a_warning_and_costs_no_property()
    {
        var definition = Around("typos", Parse(
            "{'items':{'maxLength':'5','required':[1,'a'],'properties':{'a':{'type':'string','required':true}}}}"));
        _rules.Default(definition);
        List<string> warnings = [];
        _rules.Warn(definition, warnings);
        Assert.Equal(3, warnings.Count);
        Assert.StartsWith(
            "spec.versions[0].schema.openAPIV3Schema.properties[spec].items.maxLength: has the wrong", warnings[0]);
        Assert.Equal("""{"required":["a"],"properties":{"a":{"type":"string"}}}""",
            RootOf(RoundTrip(definition)).At("properties", "spec", "items")!.ToJsonString());
    }

    private static JsonNode? RootOf(JsonObject definition) =>
        definition.Items("spec", "versions").Single().At("schema", "openAPIV3Schema");

    private static JsonObject RoundTrip(JsonObject definition) =>
        ProtobufTranscoder.Decode(ProtobufTranscoder.TryEncode(definition));

    private static ApiException RejectionOf(byte[] body) =>
        Assert.Throws<ApiException>(() => ProtobufTranscoder.Decode(body));

    private static byte[] BodyOf(byte[] schema)
    {
        var type = Field(1, [.. Field(1, "apiextensions.k8s.io/v1"u8), .. Field(2, "CustomResourceDefinition"u8)]);
        var version = Field(4, Field(1, schema));
        var spec = Field(7, version);
        return [.. ProtobufTranscoder.Magic, .. type, .. Field(2, Field(2, spec))];
    }
}
