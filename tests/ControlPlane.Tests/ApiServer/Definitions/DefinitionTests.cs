using System.Text.Json.Nodes;

namespace ControlPlane.Tests.ApiServer.Definitions;

/// <summary>Invalid CRDs are rejected with the field, the problem and the remedy.</summary>
public sealed class DefinitionTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string Path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

    [Fact]
    public async Task Defaults_are_filled_in_as_a_real_server_does()
    {
        var (code, response) = await server.SendAsync("POST", Path, Definition("filled.test", "", "{}"));
        Assert.Equal(201, code);
        Assert.Equal("""{"plural":"widgets","kind":"Widget","singular":"widget","listKind":"WidgetList"}""",
            response!["spec"]!["names"]!.ToJsonString());
        Assert.Equal("None", (string?)response["spec"]!["conversion"]!["strategy"]);
        Assert.Equal("""["v1"]""", response["status"]!["storedVersions"]!.ToJsonString());
    }

    // The first case is a response recorded from kube-apiserver.
    [Theory]
    [InlineData("", """{"type":null,"properties":{"spec":{}}}""",
        "[spec.validation.openAPIV3Schema.properties[spec].type: Required value: must not be empty for specified object"
            + " fields, spec.validation.openAPIV3Schema.type: Required value: must not be empty at the root]")]
    [InlineData("", """{"properties":{"a":{"type":"array"}}}""",
        "spec.validation.openAPIV3Schema.properties[a].items: Required value: must be specified")]
    [InlineData("", """{"properties":{"a":{"type":"integer","default":"x"}}}""",
        "spec.validation.openAPIV3Schema.properties[a].default: Invalid value: \"string\"")]
    [InlineData("", """{"properties":{"a":{"type":"string","pattern":"("}}}""", "must be a valid regular expression")]
    [InlineData("\"additionalPrinterColumns\":[{\"name\":\"A\",\"type\":\"string\",\"jsonPath\":\"a b\"}],", "{}",
        "spec.versions[0].additionalPrinterColumns[0].jsonPath: Invalid value: \"a b\": must be a simple json path")]
    public async Task A_wrong_version_is_rejected(string parts, string schema, string message)
    {
        var (code, rejection) = await server.SendAsync("POST", Path, Definition("wrong.test", parts, schema));
        Assert.Equal((422, "Invalid"), (code, (string?)rejection!["reason"]));
        Assert.Contains(message, (string?)rejection["message"]);
    }

    [Theory]
    [InlineData("apps", "should be a domain with at least one dot")]
    [InlineData("storage.k8s.io", "this group is reserved for built-in kinds")]
    [InlineData("new.k8s.io", "protected groups must have approval annotation")]
    public async Task A_CRD_cannot_use_a_built_in_group(string group, string message)
    {
        var (code, rejection) = await server.SendAsync("POST", Path, Definition(group, "", "{}"));
        Assert.Equal(422, code);
        Assert.Contains(message, (string?)rejection!["message"]);
    }

    [Fact]
    public async Task Fields_that_determine_storage_are_immutable()
    {
        await server.SendAsync("POST", Path, Definition("fixed.test", "", "{}"));
        var (code, rejection) = await server.SendAsync("PATCH", $"{Path}/widgets.fixed.test",
            """{"spec":{"scope":"Cluster","names":{"kind":"Gadget"}}}""", "application/merge-patch+json");
        Assert.Equal(422, code);
        Assert.Equal(["spec.scope", "spec.names.kind"],
            rejection!["details"]!["causes"]!.AsArray().Select(cause => (string?)cause!["field"]));
    }

    private static string Definition(string group, string parts, string schema)
    {
        var document = JsonNode.Parse("""
            {"metadata":{"name":"widgets.GROUP"},"spec":{"group":"GROUP","scope":"Namespaced",
            "names":{"plural":"widgets","kind":"Widget"},
            "versions":[{PARTS"name":"v1","served":true,"storage":true,
            "schema":{"openAPIV3Schema":{"type":"object"}}}]}}
            """.Replace("GROUP", group).Replace("PARTS", parts))!;
        var root = document["spec"]!["versions"]![0]!["schema"]!["openAPIV3Schema"]!;
        foreach (var (name, value) in JsonNode.Parse(schema)!.AsObject()) root[name] = value?.DeepClone();
        return document.ToJsonString();
    }
}
