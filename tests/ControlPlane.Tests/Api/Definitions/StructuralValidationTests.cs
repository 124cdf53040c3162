using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;

namespace ControlPlane.Tests.Api.Definitions;

public sealed class StructuralValidationTests
{
    [Theory]
    [InlineData("""{"type":"integer","minimum":1}""", "0",
        "Invalid value: 0: x in body should be greater than or equal to 1")]
    [InlineData("""{"type":"integer","maximum":9,"exclusiveMaximum":true}""", "9",
        "Invalid value: 9: x in body should be less than 9")]
    [InlineData("""{"type":"number","multipleOf":0.5}""", "0.7",
        "Invalid value: 0.7: x in body should be a multiple of 0.5")]
    [InlineData("""{"type":"integer"}""", "1.5",
        "Invalid value: \"number\": x in body must be of type integer: \"number\"")]
    [InlineData("""{"type":"string"}""", "null", "Invalid value: \"null\": x in body must be of type string: \"null\"")]
    [InlineData("""{"type":"string","enum":["a","b"]}""", "\"c\"",
        "Unsupported value: \"c\": supported values: \"a\", \"b\"")]
    [InlineData("""{"type":"string","pattern":"^[a-z]+$"}""", "\"A\"",
        "Invalid value: \"A\": x in body should match '^[a-z]+$'")]
    [InlineData("""{"type":"string","maxLength":1}""", "\"ab\"", "Too long: may not be more than 1 bytes")]
    [InlineData("""{"type":"string","format":"date-time"}""", "\"ab\"",
        "Invalid value: \"ab\": x in body must be of type date-time: \"ab\"")]
    [InlineData("""{"type":"array","maxItems":1,"items":{"type":"string"}}""", """["a","b"]""",
        "Too many: 2: must have at most 1 items")]
    [InlineData("""{"x-kubernetes-int-or-string":true}""", "true",
        "Invalid value: \"boolean\": x in body must be of type integer,string: \"boolean\"")]
    [InlineData("""{"type":"string","oneOf":[{"minLength":1},{"minLength":2}]}""", "\"ab\"",
        "Invalid value: \"ab\": \"x\" must validate one and only one schema (oneOf). Found 2 valid alternatives")]
    public void An_invalid_value_is_rejected_with_the_kube_apiserver_message(
        string schema, string value, string message) =>
        Assert.Equal([message], ErrorsOf(schema, value).Select(error => error.Message));

    [Theory]
    [InlineData("""{"type":"integer"}""", "2.0")]
    [InlineData("""{"type":"string","nullable":true}""", "null")]
    [InlineData("""{"type":"string","format":"unheard-of"}""", "\"x\"")]
    [InlineData("""{"type":"string","format":"cidr"}""", "\"10.0.0.0/8\"")]
    [InlineData("""{"type":"string","format":"duration"}""", "\"1h30m\"")]
    [InlineData("""{"type":"string","anyOf":[{"minLength":5},{"maxLength":2}]}""", "\"ab\"")]
    public void A_valid_value_is_accepted(string schema, string value) => Assert.Empty(ErrorsOf(schema, value));

    [Fact]
    public void Items_of_a_map_list_must_have_unique_keys()
    {
        var errors = ErrorsOf("""
            {"type":"array","x-kubernetes-list-type":"map","x-kubernetes-list-map-keys":["name"],
            "items":{"type":"object","properties":{"name":{"type":"string"}}}}
            """, """[{"name":"a"},{"name":"b"},{"name":"a"}]""");
        Assert.Equal(("x[2]", """Duplicate value: {"name":"a"}"""), (errors[0].Field, errors[0].Message));
    }

    private static IReadOnlyList<FieldError> ErrorsOf(string schema, string value)
    {
        var errors = new FieldErrors();
        var whole = StructuralSchema.Of(new JsonObject
        {
            ["type"] = "object",
            ["properties"] = new JsonObject { ["x"] = JsonNode.Parse(schema) },
        });
        new StructuralValidation(errors).Check(new JsonObject { ["x"] = JsonNode.Parse(value) }, whole);
        return errors.All;
    }
}
