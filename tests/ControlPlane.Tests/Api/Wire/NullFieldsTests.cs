using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Facts;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Wire;
using ControlPlane.Tests.Api.Schemas;
using CsCheck;

namespace ControlPlane.Tests.Api.Wire;

public sealed class NullFieldsTests
{
    private static readonly JsonNode Listed = JsonNode.Parse(EmbeddedFacts.Read("null-when-empty.json"))!;

    [Theory]
    [InlineData("v1", "Event", """{"lastTimestamp":"t"}""",
        """{"lastTimestamp":"t","eventTime":null,"firstTimestamp":null}""")]
    [InlineData("v1", "Pod", """{"status":{"conditions":[{},{"lastProbeTime":null}]}}""",
        """{"status":{"conditions":[{"lastProbeTime":null,"lastTransitionTime":null},"""
        + """{"lastProbeTime":null,"lastTransitionTime":null}]}}""")]
    [InlineData("v1", "Pod", """{"status":{"conditions":[1,"}"]},"spec":7}""",
        """{"status":{"conditions":[1,"}"]},"spec":7}""")]
    [InlineData("discovery.k8s.io/v1", "EndpointSlice", """{"endpoints":[]}""", """{"endpoints":[],"ports":null}""")]
    [InlineData("rbac.authorization.k8s.io/v1", "Role", """{"r\u0075les":[{}]}""", """{"r\u0075les":[{}]}""")]
    [InlineData("example.com/v1", "Role", "{}", "{}")]
    public void Empty_fields_become_null(string apiVersion, string kind, string stored, string expected)
    {
        var sent = NullFields.Of(GroupVersionKind.From(apiVersion, kind)).AddTo(Encoding.UTF8.GetBytes(stored));
        Assert.Equal(expected, Encoding.UTF8.GetString(sent.Span));
    }

    [Fact]
    public void Any_document_gets_exactly_the_listed_nulls_and_is_stored_again_without_them()
    {
        foreach (var resource in KindTable.Served.All)
        {
            RandomDocuments.Of(resource).ForAll(
                document =>
                {
                    var expected = document.DeepClone();
                    AddNulls(expected, SchemaCatalog.BuiltIn.Of(resource));
                    var bytes = NullFields.Of(resource.Kind).AddTo(StoredForm.Encode(document));
                    var sent = JsonNode.Parse(bytes.Span)!.AsObject();
                    sent.Metadata()["resourceVersion"] = "1";
                    expected["metadata"]!["resourceVersion"] = "1";
                    document.Metadata()["resourceVersion"] = "1";
                    Assert.True(JsonNode.DeepEquals(expected, sent), $"{expected}\n{sent}");

                    CanonicalForm.Apply(document, resource);
                    CanonicalForm.Apply(sent, resource);
                    Assert.True(JsonNode.DeepEquals(document, sent), $"{document}\n{sent}");
                },
                cases: 10);
        }
    }

    [Fact]
    public void Every_listed_field_exists()
    {
        foreach (var (type, names) in Listed.AsObject())
        {
            var fields = SchemaCatalog.BuiltIn.Get(type).OrderedFields.Select(field => field.Name);
            Assert.All(names!.AsArray(), name => Assert.Contains(name.Text(), fields));
        }
    }

    private static void AddNulls(JsonNode? node, SchemaNode type)
    {
        if (node is JsonArray items && type.Type == SchemaType.Array)
        {
            foreach (var item in items) AddNulls(item, type.Element!.Node);
        }

        if (node is not JsonObject members) return;
        foreach (var (name, value) in members)
        {
            if ((type.Element ?? type.Fields.GetValueOrDefault(name)) is { } field) AddNulls(value, field.Node);
        }

        foreach (var name in Listed.Texts(type.Name ?? "")) members.TryAdd(name, null);
    }
}
