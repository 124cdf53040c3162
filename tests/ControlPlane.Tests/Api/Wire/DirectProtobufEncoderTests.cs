using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Wire;
using ControlPlane.Tests.Api.Schemas;
using CsCheck;

namespace ControlPlane.Tests.Api.Wire;

public sealed class DirectProtobufEncoderTests
{
    private static readonly JsonSerializerOptions Indented = new() { WriteIndented = true };

    [Theory]
    [MemberData(nameof(ProtobufTranscoderTests.ServedKinds), MemberType = typeof(ProtobufTranscoderTests))]
    public void Any_document_decodes_as_with_the_general_encoder(string kind)
    {
        var resource = KindTable.Served.All.Single(candidate => candidate.Kind.ToString() == kind);
        var message = ProtobufCatalog.BuiltIn.Find(resource.Kind)!;
        RandomDocuments.Of(resource).ForAll(
            document =>
            {
                var stored = StoredForm.WithResourceVersion(StoredForm.Encode(document), 7);
                AssertSameAsGeneral(stored);
                // This form has whitespace, and escapes everything that is not ASCII.
                AssertSameAsGeneral(Encoding.UTF8.GetBytes(document.ToJsonString(Indented)));
                var isDirect = new DirectProtobufEncoder().TryEncode(stored, message);
                Assert.True(isDirect || resource.Plural == "customresourcedefinitions", document.ToJsonString());
            },
            cases: 15);
    }

    [Theory]
    [InlineData("""{"containers":[{"name":"","stdin":false,"args":["a\"\\\n"],"ports":[{"hostPort":0}]}]}""")]
    [InlineData("""{"containers":null,"nodeSelector":{"a":null,"\u00e4":"b"},"unknown":[{"a":"}"},1],"volumes":[]}""")]
    [InlineData("""{"volumes":[{"name":"only"},{"emptyDir":{"sizeLimit":5}}]}""")]
    [InlineData("""{"securityContext":{"supplementalGroups":[1,-2]}}""")]
    [InlineData("""{"containers":[null]}""")]
    [InlineData("""{"containers":{"name":"a"}}""")]
    [InlineData("""{"priority":1.5}""")]
    [InlineData("""{"priority":"1"}""")]
    [InlineData("""{"hostPID":1}""")]
    [InlineData("""{"hostname":true}""")]
    public void Unusual_and_mistyped_values_are_treated_as_by_the_general_encoder(string spec) =>
        AssertSameAsGeneral(Encoding.UTF8.GetBytes($$"""{"apiVersion":"v1","kind":"Pod","spec":{{spec}} }"""));

    [Theory]
    [InlineData(120)]
    [InlineData(16_376)]
    [InlineData(2_097_142)]
    public void Lengths_are_right_where_their_prefix_grows(int shortest)
    {
        for (var length = shortest; length < shortest + 12; length++)
        {
            var data = new JsonObject { ["k"] = "\n" + new string('a', length) };
            var map = new JsonObject { ["apiVersion"] = "v1", ["kind"] = "ConfigMap", ["data"] = data };
            AssertSameAsGeneral(StoredForm.Encode(map));
        }
    }

    private static void AssertSameAsGeneral(byte[] json)
    {
        var general = ProtobufTranscoder.TryEncode(JsonNode.Parse(json)!.AsObject());
        var direct = ProtobufTranscoder.TryEncodeJson(json);
        Assert.Equal(general is null, direct is null);
        if (general is null) return;
        Assert.True(JsonNode.DeepEquals(ProtobufTranscoder.Decode(general), ProtobufTranscoder.Decode(direct)));
    }
}
