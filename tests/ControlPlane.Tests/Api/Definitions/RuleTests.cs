using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;

namespace ControlPlane.Tests.Api.Definitions;

/// <summary>Tests the CEL validation rules of custom kinds.</summary>
public sealed class RuleTests
{
    private const string Schema = """
        {"type":"object","properties":{
        "minReplicas":{"type":"integer"},"replicas":{"type":"integer"},"maxReplicas":{"type":"integer"},
        "stateCounts":{"type":"object","additionalProperties":{"type":"integer"}},
        "list1":{"type":"array","items":{"type":"string"}},"list2":{"type":"array","items":{"type":"string"}},
        "map1":{"type":"object","additionalProperties":{"type":"string"}},
        "details":{"type":"object","additionalProperties":{"type":"string"}},
        "envars":{"type":"array","items":{"type":"object","properties":{
        "name":{"type":"string"},"value":{"type":"string"}}}},
        "created":{"type":"string","format":"date-time"},"expired":{"type":"string","format":"date-time"},
        "ttl":{"type":"string","format":"duration"},"health":{"type":"string"},"prefix":{"type":"string"},
        "widgets":{"type":"array","x-kubernetes-list-type":"map","x-kubernetes-list-map-keys":["key"],
        "items":{"type":"object","properties":{"key":{"type":"string"},"foo":{"type":"integer"}}}},
        "either":{"x-kubernetes-int-or-string":true},"primary":{"type":"string"},"memory":{"type":"string"},
        "set1":{"type":"array","x-kubernetes-list-type":"set","items":{"type":"string"}},
        "set2":{"type":"array","x-kubernetes-list-type":"set","items":{"type":"string"}},
        "names":{"type":"array","items":{"type":"string"}},
        "clusters":{"type":"array","items":{"type":"object","properties":{
        "name":{"type":"string"},"weight":{"type":"number"}}}},
        "x-prop":{"type":"integer"},"namespace":{"type":"integer"},"redact__d":{"type":"integer"}}}
        """;

    [Fact]
    public void The_rules_of_Kubernetes_documentation_work()
    {
        var lines = File.ReadAllLines(Path.Combine(AppContext.BaseDirectory, "Api/Expressions/rules.txt"))
            .Where(line => line.Length > 0 && line[0] != '#').Select(line => line[5..].Trim()).ToList();
        Assert.Equal(0, lines.Count % 3);
        Assert.True(lines.Count > 60);
        foreach (var block in lines.Chunk(3))
        {
            Assert.Equal((block[0], ""), (block[0], Check(With(block[0]), block[1])));
            Assert.NotEqual((block[0], ""), (block[0], Check(With(block[0]), block[2])));
        }
    }

    [Fact]
    public void All_failed_rules_are_reported_at_once_with_Kubernetes_messages()
    {
        var schema = With(
            "self.replicas > 0", """{"rule":"self.replicas < 0","message":"must be below zero"}""",
            """{"rule":"false","messageExpression":"'have ' + string(self.replicas)","fieldPath":".replicas"}""",
            """{"rule":"false","reason":"FieldValueForbidden","message":"never"}""",
            """{"rule":"self.minReplicas > 0"}""");
        Assert.Equal("""
            <nil>: Invalid value: "object": failed rule: self.replicas > 0
            <nil>: Invalid value: "object": must be below zero
            replicas: Invalid value: "object": have 0
            <nil>: Forbidden: never
            <nil>: Invalid value: "object": no such key: minReplicas evaluating rule: failed rule: self.minReplicas > 0
            """, Check(schema, """{"replicas":0}"""));
    }

    [Fact]
    public void A_rule_may_appear_anywhere_in_the_schema()
    {
        var schema = (JsonObject)JsonNode.Parse(Schema)!;
        Add(schema["properties"]!["stateCounts"]!["additionalProperties"]!, "self > 0");
        Add(schema["properties"]!["widgets"]!["items"]!["properties"]!["foo"]!, "self != 5");
        Assert.Equal("""
            stateCounts[b]: Invalid value: "integer": failed rule: self > 0
            widgets[1].foo: Invalid value: "integer": failed rule: self != 5
            """, Check(schema, """{"stateCounts":{"a":1,"b":0},"widgets":[{"key":"a"},{"key":"b","foo":5}]}"""));
    }

    [Fact]
    public void A_rule_with_oldSelf_is_a_transition_rule()
    {
        var schema = (JsonObject)JsonNode.Parse(Schema)!;
        Add(schema["properties"]!["replicas"]!, "self >= oldSelf");
        Add(schema["properties"]!["widgets"]!["items"]!["properties"]!["foo"]!, "self == oldSelf");
        Assert.Equal("", Check(schema, """{"replicas":1}"""));
        Assert.Equal("", Check(schema, """{"replicas":1}""", """{}"""));
        Assert.Equal("", Check(schema, """{"replicas":2}""", """{"replicas":1}"""));
        Assert.Equal("replicas: Invalid value: \"integer\": failed rule: self >= oldSelf",
            Check(schema, """{"replicas":1}""", """{"replicas":2}"""));
        // The items of a map list are correlated by key even if they move.
        Assert.Equal("widgets[0].foo: Invalid value: \"integer\": failed rule: self == oldSelf",
            Check(schema, """{"widgets":[{"key":"b","foo":3},{"key":"a","foo":1}]}""",
                """{"widgets":[{"key":"a","foo":1},{"key":"b","foo":2}]}"""));
    }

    [Fact]
    public void An_optional_oldSelf_is_empty_for_a_new_object()
    {
        var schema = With("""{"rule":"oldSelf.hasValue() || self.replicas == 1","optionalOldSelf":true}""");
        Assert.Equal("", Check(schema, """{"replicas":1}"""));
        Assert.NotEqual("", Check(schema, """{"replicas":2}"""));
        Assert.Equal("", Check(schema, """{"replicas":2}""", """{"replicas":1}"""));
    }

    [Fact]
    public void An_unchanged_value_may_violate_a_new_rule()
    {
        var schema = (JsonObject)JsonNode.Parse(Schema)!;
        Add(schema["properties"]!["health"]!, "self == 'ok'");
        Add(schema["properties"]!["names"]!["items"]!, "self != 'bad'");
        const string Before = """{"health":"ill","names":["bad"],"replicas":1}""";
        Assert.Equal("", Check(schema, """{"health":"ill","names":["bad"],"replicas":2}""", Before));
        Assert.NotEqual("", Check(schema, """{"health":"worse","names":["bad"]}""", Before));
        // The items of an atomic list cannot be correlated, so the whole list must be unchanged.
        Assert.NotEqual("", Check(schema, """{"health":"ill","names":["bad","new"]}""", Before));
    }

    [Theory]
    [InlineData("""{"rule":"self.replcas > 0"}""",
        "x-kubernetes-validations[0].rule: Invalid value: \"self.replcas > 0\": compilation failed: ERROR:"
        + " <input>:1:5: undefined field 'replcas': did you mean 'replicas'?")]
    [InlineData("""{"rule":"self.replicas"}""", "must evaluate to a bool, not a int")]
    [InlineData("""{"rule":"self.replicas == 'a'"}""",
        "found no matching overload for '_==_' applied to '(int, string)'")]
    [InlineData("""{"message":"a"}""", "x-kubernetes-validations[0].rule: Required value: rule is not specified")]
    [InlineData("""{"rule":"true\n&& true"}""", "message must be specified if rule contains line breaks")]
    [InlineData("""{"rule":"true","message":"a\nb"}""", "message must not contain line breaks")]
    [InlineData("""{"rule":"true","messageExpression":"1"}""", "must evaluate to a string")]
    [InlineData("""{"rule":"true","reason":"Wrong"}""", "Unsupported value: \"Wrong\"")]
    [InlineData("""{"rule":"true","fieldPath":".nope"}""", "fieldPath must be a valid path")]
    public void An_invalid_rule_is_rejected_with_its_path_and_a_fix(string entry, string problem)
    {
        var errors = new FieldErrors();
        new RuleReader(errors).Read(With(entry), "schema");
        Assert.Contains(problem, string.Join('\n', errors.All.Select(error => $"{error.Field}: {error.Message}")));
    }

    [Fact]
    public void Uncorrelatable_items_cannot_use_oldSelf()
    {
        var schema = (JsonObject)JsonNode.Parse(Schema)!;
        Add(schema["properties"]!["list1"]!["items"]!, "self == oldSelf");
        var errors = new FieldErrors();
        new RuleReader(errors).Read(schema, "schema");
        Assert.Contains("uncorrelatable portion of the schema within schema.properties[list1]", errors.All[0].Message);
    }

    [Fact]
    public void Expensive_rules_exhaust_the_cost_budget()
    {
        var names = string.Join(',', Enumerable.Range(0, 2_000).Select(number => $"\"{number}\""));
        var schema = With("self.names.all(a, self.names.all(b, a + b != ''))");
        Assert.Contains("cost limit exceeded", Check(schema, $$"""{"names":[{{names}}]}"""));
    }

    private static JsonObject With(params string[] rules)
    {
        var schema = (JsonObject)JsonNode.Parse(Schema)!;
        foreach (var rule in rules) Add(schema, rule);
        return schema;
    }

    private static void Add(JsonNode schema, string rule)
    {
        schema["x-kubernetes-validations"] ??= new JsonArray();
        schema["x-kubernetes-validations"]!.AsArray().Add(
            rule.StartsWith("{\"") ? JsonNode.Parse(rule) : new JsonObject { ["rule"] = rule });
    }

    private static string Check(JsonObject schema, string document, string? old = null)
    {
        var errors = new FieldErrors();
        var rules = new RuleReader(errors).Read(schema);
        Assert.Empty(errors.All);
        new RuleValidation(errors).Check(rules!, Parse(document)!, Parse(old));
        return string.Join('\n', errors.All.Select(error => $"{error.Field}: {error.Message}"));
    }

    private static JsonObject? Parse(string? json) => json is null ? null : (JsonObject)JsonNode.Parse(json)!;
}
