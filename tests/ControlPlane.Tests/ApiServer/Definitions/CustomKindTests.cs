using System.Text.Json.Nodes;
using ControlPlane.ApiServer.Hosting;
using ControlPlane.Harness;

namespace ControlPlane.Tests.ApiServer.Definitions;

/// <summary>Custom resources are served like built-in ones. Each test uses its own API group.</summary>
public sealed class CustomKindTests(ServerFixture server) : IClassFixture<ServerFixture>
{
    private const string Definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

    [Fact]
    public async Task A_kind_is_served_as_soon_as_it_is_defined()
    {
        var definition = await DefineAsync("served.test");
        Assert.Equal(["NamesAccepted=True", "Established=True"], definition["status"]!["conditions"]!.AsArray()
            .Select(condition => $"{condition!["type"]}={condition["status"]}"));

        var made = await OkAsync("POST", "/apis/served.test/v1/namespaces/default/sites", """
            {"apiVersion":"served.test/v1","kind":"Site","metadata":{"name":"a"},"spec":{"html":"x"}}
            """);
        Assert.Equal("""{"html":"x","port":8080}""", made["spec"]!.ToJsonString());
        Assert.Equal(1, (int)made["metadata"]!["generation"]!);

        var list = await OkAsync("GET", "/apis/served.test/v1/sites");
        Assert.Equal("SiteList", (string?)list["kind"]);
        Assert.Single(list["items"]!.AsArray());
    }

    [Fact]
    public async Task Clients_find_a_custom_kind_in_every_form_of_discovery()
    {
        await DefineAsync("found.test");
        var group = await OkAsync("GET", "/apis/found.test");
        Assert.Equal("found.test/v1", (string?)group["preferredVersion"]!["groupVersion"]);
        var resources = await OkAsync("GET", "/apis/found.test/v1");
        Assert.Equal(["sites", "sites/scale", "sites/status"],
            resources["resources"]!.AsArray().Select(resource => (string?)resource!["name"]));
        var (_, all) = await server.SendAsync("GET", "/apis", accept:
            "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList");
        Assert.Contains(all!["items"]!.AsArray(), item => (string?)item!["metadata"]!["name"] == "found.test");

        var index = await OkText("/openapi/v3");
        var schema = await OkAsync("GET", (string)index["paths"]!["apis/found.test/v1"]!["serverRelativeURL"]!);
        var type = schema["components"]!["schemas"]!["test.found.v1.Site"]!;
        Assert.Equal("A site.", (string?)type["description"]);
        Assert.Contains("metadata", type["properties"]!.AsObject().Select(property => property.Key));
        // kubectl apply uses a strategic merge patch whenever one is advertised, and custom resources do not support
        // it.
        var patch = schema["paths"]!["/apis/found.test/v1/namespaces/{namespace}/sites/{name}"]!["patch"]!;
        Assert.Equal(["application/apply-patch+yaml", "application/json-patch+json", "application/merge-patch+json"],
            patch["requestBody"]!["content"]!.AsObject().Select(media => media.Key));
        var old = await OkAsync("GET", "/openapi/v2");
        Assert.NotNull(old["definitions"]!["test.found.v1.Site"]);
    }

    [Fact]
    public async Task A_field_that_the_schema_has_lost_is_pruned_on_read_and_blocks_no_write()
    {
        var definition = await DefineAsync("pruned.test");
        const string Sites = "/apis/pruned.test/v1/namespaces/default/sites";
        await OkAsync("POST", Sites, """{"metadata":{"name":"a"},"spec":{"html":"x","replicas":2}}""");
        definition["spec"]!["versions"]![0]!["schema"]!["openAPIV3Schema"]!["properties"]!["spec"]!["properties"]!
            .AsObject().Remove("replicas");
        await OkAsync("PUT", $"{Definitions}/sites.pruned.test", definition.ToJsonString());

        var read = await OkAsync("GET", $"{Sites}/a");
        Assert.Equal("""{"html":"x","port":8080}""", read["spec"]!.ToJsonString());
        Assert.Null((await OkAsync("GET", Sites))["items"]![0]!["spec"]!["replicas"]);
        var written = await OkAsync("PUT", $"{Sites}/a?fieldValidation=Strict", read.ToJsonString());
        Assert.Equal(1, (int)written["metadata"]!["generation"]!);
        await OkAsync("PATCH", $"{Sites}/a?fieldValidation=Strict", """{"spec":{"html":"y"}}""",
            "application/merge-patch+json");
    }

    [Fact]
    public async Task OpenAPI_v2_lists_no_fields_of_a_kind_that_takes_any_and_describes_lists()
    {
        var definition = Definition("free.test", "sites", null);
        definition["spec"]!["versions"]![0]!["schema"]!["openAPIV3Schema"] =
            JsonNode.Parse("""{"type":"object","x-kubernetes-preserve-unknown-fields":true}""");
        await OkAsync("POST", Definitions, definition.ToJsonString());

        var types = (await OkAsync("GET", "/openapi/v2"))["definitions"]!;
        Assert.Equal(
            ["type", "x-kubernetes-group-version-kind"], types["test.free.v1.Site"]!.AsObject().Select(one => one.Key));
        var list = types["io.k8s.api.core.v1.ServiceList"]!;
        Assert.Equal("ServiceList holds a list of services.", (string?)list["description"]);
        Assert.Equal("List of services.", (string?)list["properties"]!["items"]!["description"]);
        var v3 = await OkAsync("GET", "/openapi/v3/apis/free.test/v1");
        var site = v3["components"]!["schemas"]!["test.free.v1.Site"];
        Assert.StartsWith("APIVersion defines", (string?)site!["properties"]!["apiVersion"]!["description"]);
    }

    [Fact]
    public async Task The_columns_are_those_of_the_definition()
    {
        await DefineAsync("columns.test");
        await OkAsync("POST", "/apis/columns.test/v1/namespaces/default/sites",
            """{"metadata":{"name":"a"},"spec":{"html":"x"}}""");
        await OkAsync("PATCH", "/apis/columns.test/v1/namespaces/default/sites/a/status",
            """{"status":{"conditions":[{"type":"Ready","status":"True"}]}}""", "application/merge-patch+json");
        var (_, table) = await server.SendAsync("GET", "/apis/columns.test/v1/namespaces/default/sites",
            accept: "application/json;as=Table;v=v1;g=meta.k8s.io");
        Assert.Equal(["Name", "Port", "Ready"],
            table!["columnDefinitions"]!.AsArray().Select(column => (string?)column!["name"]));
        Assert.Equal("""["a",8080,"True"]""", table["rows"]![0]!["cells"]!.ToJsonString());
    }

    [Fact]
    public async Task Status_and_scale_are_written_on_paths_of_their_own()
    {
        await DefineAsync("parts.test");
        const string One = "/apis/parts.test/v1/namespaces/default/sites/a";
        await OkAsync("POST", "/apis/parts.test/v1/namespaces/default/sites",
            """{"metadata":{"name":"a"},"spec":{"html":"x"},"status":{"replicas":7}}""");
        Assert.Null((await OkAsync("GET", One))["status"]);
        var reported = await OkAsync("PATCH", One + "/status",
            """{"spec":{"html":"y"},"status":{"replicas":2}}""", "application/merge-patch+json");
        Assert.Equal("x", (string?)reported["spec"]!["html"]);
        Assert.Equal(1, (int)reported["metadata"]!["generation"]!);

        var scale = await OkAsync(
            "PATCH", One + "/scale", """{"spec":{"replicas":3}}""", "application/merge-patch+json");
        Assert.Equal("""{"spec":{"replicas":3},"status":{"replicas":2}}""",
            new JsonObject { ["spec"] = scale["spec"]!.DeepClone(), ["status"] = scale["status"]!.DeepClone() }
                .ToJsonString());
        var scaled = await OkAsync("GET", One);
        Assert.Equal(3, (int)scaled["spec"]!["replicas"]!);
        Assert.Equal(2, (int)scaled["metadata"]!["generation"]!);
    }

    [Fact]
    public async Task Merge_and_JSON_patches_work_but_strategic_ones_do_not()
    {
        await DefineAsync("patched.test");
        const string One = "/apis/patched.test/v1/namespaces/default/sites/a";
        await OkAsync("POST", "/apis/patched.test/v1/namespaces/default/sites",
            """{"metadata":{"name":"a"},"spec":{"html":"x"}}""");
        await OkAsync("PATCH", One, """{"spec":{"port":81}}""", "application/merge-patch+json");
        var patched = await OkAsync("PATCH", One, """
            [{"op":"test","path":"/spec/port","value":81},{"op":"replace","path":"/spec/html","value":"y"}]
            """, "application/json-patch+json");
        Assert.Equal("""{"html":"y","port":81}""", patched["spec"]!.ToJsonString());
        var (code, rejection) = await server.SendAsync(
            "PATCH", One, """{"spec":{"port":82}}""", "application/strategic-merge-patch+json");
        Assert.Equal((415, "UnsupportedMediaType"), (code, (string?)rejection!["reason"]));
    }

    [Theory]
    [InlineData("""{"html":"x","prot":1}""", 400,
        "strict decoding error: unknown field \"spec.prot\" (did you mean \"port\"?)")]
    [InlineData("""{"html":"x","port":"80"}""", 422,
        "spec.port: Invalid value: \"string\": spec.port in body must be of type integer: \"string\"")]
    [InlineData("""{"port":80}""", 422, "spec.html: Required value")]
    public async Task An_invalid_object_is_rejected_with_the_message_of_kube_apiserver(
        string spec, int code, string message)
    {
        var group = $"wrong{code}-{message.Length}.test";
        await DefineAsync(group);
        var (response, rejection) = await server.SendAsync(
            "POST", $"/apis/{group}/v1/namespaces/default/sites?fieldValidation=Strict",
            $$$"""{"metadata":{"name":"a"},"spec":{{{spec}}}}""");
        Assert.Equal(code, response);
        Assert.Contains(message, (string?)rejection!["message"]);
    }

    [Fact]
    public async Task A_server_that_starts_knows_the_kinds_at_once()
    {
        await DefineAsync("restart.test");
        await OkAsync("POST", "/apis/restart.test/v1/namespaces/default/sites",
            """{"metadata":{"name":"a"},"spec":{"html":"x"}}""");
        await using var second = await ApiServerHost.StartAsync(
            ServerFixture.Options(), server.Store, CancellationToken.None);
        using var client = new HttpClient { BaseAddress = second.Addresses[0], Timeout = TestTimeout.Value };
        client.DefaultRequestHeaders.Authorization = new("Bearer", ServerFixture.AdminToken);
        var (code, found) = await ServerFixture.SendAsync(
            client, "GET", "/apis/restart.test/v1/namespaces/default/sites/a");
        Assert.Equal((200, "a"), (code, (string?)found!["metadata"]!["name"]));
    }

    [Fact]
    public async Task Versions_are_one_set_of_objects()
    {
        await DefineAsync("versions.test", second: """
            {"name":"v1beta1","served":true,"storage":false,"schema":{"openAPIV3Schema":{"type":"object",
            "properties":{"spec":{"type":"object","properties":{"html":{"type":"string"}}}}}}}
            """);
        var group = await OkAsync("GET", "/apis/versions.test");
        Assert.Equal(["v1", "v1beta1"], group["versions"]!.AsArray().Select(version => (string?)version!["version"]));

        await OkAsync("POST", "/apis/versions.test/v1beta1/namespaces/default/sites",
            """{"metadata":{"name":"a"},"spec":{"html":"x"}}""");
        var newer = await OkAsync("GET", "/apis/versions.test/v1/namespaces/default/sites/a");
        Assert.Equal("versions.test/v1", (string?)newer["apiVersion"]);
        await OkAsync("PATCH", "/apis/versions.test/v1/namespaces/default/sites/a", """{"spec":{"port":9}}""",
            "application/merge-patch+json");
        var older = await OkAsync("GET", "/apis/versions.test/v1beta1/namespaces/default/sites/a");
        Assert.Equal("""{"html":"x"}""", older["spec"]!.ToJsonString());
    }

    [Fact]
    public async Task A_watch_ends_when_its_CRD_changes()
    {
        await DefineAsync("watched.test");
        await OkAsync("POST", "/apis/watched.test/v1/namespaces/default/sites",
            """{"metadata":{"name":"a"},"spec":{"html":"x"}}""");
        using var response = await server.Admin.GetAsync(
            "/apis/watched.test/v1/sites?watch=true", HttpCompletionOption.ResponseHeadersRead);
        using var reader = new StreamReader(await response.Content.ReadAsStreamAsync());
        Assert.Contains("ADDED", await reader.ReadLineAsync().OrTimeoutAsync());
        // This change does not affect the served resource, so the watch continues.
        await OkAsync("PATCH", $"{Definitions}/sites.watched.test", """{"metadata":{"labels":{"a":"b"}}}""",
            "application/merge-patch+json");
        await OkAsync("DELETE", "/apis/watched.test/v1/namespaces/default/sites/a");
        Assert.Contains("DELETED", await reader.ReadLineAsync().OrTimeoutAsync());

        await OkAsync("PATCH", $"{Definitions}/sites.watched.test",
            """{"spec":{"names":{"shortNames":["st"]}}}""", "application/merge-patch+json");
        Assert.Null(await reader.ReadLineAsync().OrTimeoutAsync());
    }

    [Fact]
    public async Task A_default_that_comes_later_is_in_older_objects_too()
    {
        await DefineAsync("later.test");
        await OkAsync("POST", "/apis/later.test/v1/namespaces/default/sites",
            """{"metadata":{"name":"a"},"spec":{"html":"x"}}""");
        await OkAsync("PATCH", $"{Definitions}/sites.later.test", """
            [{"op":"add","path":"/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/replicas/default",
            "value":2}]
            """, "application/json-patch+json");
        var one = await OkAsync("GET", "/apis/later.test/v1/namespaces/default/sites/a");
        Assert.Equal("""{"html":"x","port":8080,"replicas":2}""", one["spec"]!.ToJsonString());
    }

    [Fact]
    public async Task A_name_belongs_to_one_definition()
    {
        await DefineAsync("names.test");
        var later = await DefineAsync("names.test", plural: "places");
        Assert.Equal("""["False","False"]""", new JsonArray([.. later["status"]!["conditions"]!.AsArray()
            .Select(condition => condition!["status"]!.DeepClone())]).ToJsonString());
        Assert.Contains("\"Site\" is already in use", later["status"]!.ToJsonString().Replace("\\u0022", "\""));
        Assert.Equal(404, (await server.SendAsync("GET", "/apis/names.test/v1/places")).Code);
    }

    [Fact]
    public async Task An_object_cannot_be_created_while_its_CRD_is_terminating()
    {
        await DefineAsync("leaving.test");
        await OkAsync("DELETE", $"{Definitions}/sites.leaving.test");
        var (code, rejection) = await server.SendAsync("POST", "/apis/leaving.test/v1/namespaces/default/sites",
            """{"metadata":{"name":"a"},"spec":{"html":"x"}}""");
        Assert.Equal(405, code);
        Assert.Contains("definition is terminating", (string?)rejection!["message"]);
    }

    [Fact]
    public async Task An_object_that_breaks_rules_is_rejected_with_all_of_them()
    {
        await DefineWithRulesAsync("rules.test", """
            [{"rule":"self.port != 13","message":"no"},{"rule":"!has(self.replicas) || self.replicas < self.port"}]
            """);
        const string All = "/apis/rules.test/v1/namespaces/default/sites";
        var (code, rejection) = await server.SendAsync(
            "POST", All, """{"metadata":{"name":"a"},"spec":{"html":"x","port":13,"replicas":20}}""");
        Assert.Equal((422, "Site.rules.test \"a\" is invalid: [spec: Invalid value: \"object\": no,"
            + " spec: Invalid value: \"object\": failed rule: !has(self.replicas) || self.replicas < self.port]"),
            (code, (string?)rejection!["message"]));
        await OkAsync("POST", All, """{"metadata":{"name":"a"},"spec":{"html":"x"}}""");
        Assert.Equal(422, (await server.SendAsync(
            "PATCH", All + "/a", """{"spec":{"port":13}}""", "application/merge-patch+json")).Code);
        Assert.Equal(422, (await server.SendAsync(
            "PUT", All + "/a", """{"metadata":{"name":"a"},"spec":{"html":"x","port":13}}""")).Code);
    }

    [Fact]
    public async Task Rules_added_later_apply_only_to_changed_fields()
    {
        await DefineAsync("ratchet.test");
        const string One = "/apis/ratchet.test/v1/namespaces/default/sites/a";
        await OkAsync("POST", "/apis/ratchet.test/v1/namespaces/default/sites",
            """{"metadata":{"name":"a"},"spec":{"html":"x","port":13}}""");
        await OkAsync("PATCH", $"{Definitions}/sites.ratchet.test", """
            [{"op":"add","path":"/spec/versions/0/schema/openAPIV3Schema/properties/spec/x-kubernetes-validations",
            "value":[{"rule":"self.port != 13"}]}]
            """, "application/json-patch+json");
        await OkAsync("PATCH", One, """{"metadata":{"labels":{"a":"b"}}}""", "application/merge-patch+json");
        await OkAsync("PATCH", One + "/status", """{"status":{"replicas":2}}""", "application/merge-patch+json");
        Assert.Equal(422, (await server.SendAsync(
            "PATCH", One, """{"spec":{"html":"y"}}""", "application/merge-patch+json")).Code);
        await OkAsync("PATCH", One, """{"spec":{"port":14}}""", "application/merge-patch+json");
    }

    [Fact]
    public async Task An_object_can_be_changed_and_deleted_after_its_schema_became_stricter()
    {
        await DefineAsync("stricter.test");
        const string One = "/apis/stricter.test/v1/namespaces/default/sites/a";
        await OkAsync("POST", "/apis/stricter.test/v1/namespaces/default/sites",
            """{"metadata":{"name":"a","finalizers":["a.test/b"]},"spec":{"html":"x","port":13}}""");
        await OkAsync("PATCH", $"{Definitions}/sites.stricter.test", """
            [{"op":"add","path":"/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/port/minimum",
            "value":80}]
            """, "application/json-patch+json");
        await OkAsync("PATCH", One, """{"spec":{"html":"y"}}""", "application/merge-patch+json");
        Assert.Equal(422, (await server.SendAsync(
            "PATCH", One, """{"spec":{"port":14}}""", "application/merge-patch+json")).Code);
        await OkAsync("DELETE", One);
        await OkAsync("PATCH", One, """{"metadata":{"finalizers":null}}""", "application/merge-patch+json");
        Assert.Equal(404, (await server.SendAsync("GET", One)).Code);
    }

    [Fact]
    public async Task A_status_keeps_the_rules_too()
    {
        var definition = Definition("told.test", "sites", null);
        var schema = definition["spec"]!["versions"]![0]!["schema"]!["openAPIV3Schema"]!;
        schema["properties"]!["status"] = JsonNode.Parse(
            """{"type":"object","properties":{"replicas":{"type":"integer"}}}""");
        schema["x-kubernetes-validations"] = JsonNode.Parse("""
            [{"rule":"!has(self.status) || self.status.replicas <= 3","fieldPath":".status.replicas",
            "messageExpression":"string(self.status.replicas) + ' are too many'"}]
            """);
        await OkAsync("POST", Definitions, definition.ToJsonString());
        await OkAsync("POST", "/apis/told.test/v1/namespaces/default/sites",
            """{"metadata":{"name":"a"},"spec":{"html":"x"}}""");
        var (code, rejection) = await server.SendAsync("PATCH", "/apis/told.test/v1/namespaces/default/sites/a/status",
            """{"status":{"replicas":4}}""", "application/merge-patch+json");
        Assert.Equal((422, "Site.told.test \"a\" is invalid: status.replicas: Invalid value: \"object\": 4 are too"
            + " many"), (code, (string?)rejection!["message"]));
    }

    [Fact]
    public async Task A_wrong_rule_is_rejected_with_its_definition()
    {
        var definition = WithRules("badrule.test", """[{"rule":"self.prot > 0"}]""");
        var (code, rejection) = await server.SendAsync("POST", Definitions, definition.ToJsonString());
        Assert.Equal(422, code);
        Assert.Contains("properties[spec].x-kubernetes-validations[0].rule: Invalid value: \"self.prot > 0\":"
            + " compilation failed: ERROR: <input>:1:5: undefined field 'prot': did you mean 'port'?",
            (string?)rejection!["message"]);
    }

    private async Task DefineWithRulesAsync(string group, string rules) =>
        await OkAsync("POST", Definitions, WithRules(group, rules).ToJsonString());

    private static JsonNode WithRules(string group, string rules)
    {
        var definition = Definition(group, "sites", null);
        definition["spec"]!["versions"]![0]!["schema"]!["openAPIV3Schema"]!["properties"]!["spec"]!
            ["x-kubernetes-validations"] = JsonNode.Parse(rules);
        return definition;
    }

    private async Task<JsonNode> DefineAsync(string group, string plural = "sites", string? second = null) =>
        await OkAsync("POST", Definitions, Definition(group, plural, second).ToJsonString());

    private static JsonNode Definition(string group, string plural, string? second)
    {
        var definition = JsonNode.Parse("""
            {"metadata":{"name":"PLURAL.GROUP"},"spec":{"group":"GROUP","scope":"Namespaced",
            "names":{"plural":"PLURAL","kind":"Site"},"versions":[{"name":"v1","served":true,"storage":true,
            "additionalPrinterColumns":[{"name":"Port","type":"integer","jsonPath":".spec.port"},
            {"name":"Ready","type":"string","jsonPath":".status.conditions[?(@.type==\"Ready\")].status"}],
            "subresources":{"status":{},
            "scale":{"specReplicasPath":".spec.replicas","statusReplicasPath":".status.replicas"}},
            "schema":{"openAPIV3Schema":{"type":"object","description":"A site.","properties":{
            "spec":{"type":"object","required":["html"],"properties":{"html":{"type":"string"},
            "port":{"type":"integer","default":8080},"replicas":{"type":"integer"}}},
            "status":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}}}]}}
            """.Replace("PLURAL", plural).Replace("GROUP", group))!;
        if (second is not null) definition["spec"]!["versions"]!.AsArray().Add(JsonNode.Parse(second));
        return definition;
    }

    private async Task<JsonNode> OkAsync(
        string method, string path, string? body = null, string contentType = "application/json")
    {
        var (code, response) = await server.SendAsync(method, path, body, contentType);
        Assert.True(code is 200 or 201, $"{method} {path}: {code} {response?.ToJsonString()}");
        return response!;
    }

    private async Task<JsonNode> OkText(string path) => JsonNode.Parse((string)(await OkAsync("GET", path))!)!;
}
