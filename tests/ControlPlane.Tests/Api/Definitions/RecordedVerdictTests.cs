using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.CustomResourceDefinitions;

namespace ControlPlane.Tests.Api.Definitions;

public sealed class RecordedVerdictTests
{
    /// <summary>The file records the response of kube-apiserver 1.34.3 to each schema and value.</summary>
    [Fact]
    public void Patterns_formats_numbers_and_rules_get_the_verdicts_of_kube_apiserver()
    {
        var cases = JsonElement.Parse(
            File.ReadAllText(Path.Combine(AppContext.BaseDirectory, "Api/Definitions/recorded-verdicts.json")));
        Assert.InRange(cases.GetArrayLength(), 400, int.MaxValue);
        var differences = new List<string>();
        foreach (var one in cases.EnumerateArray())
        {
            var kind = new OneFieldKind(one.GetProperty("schema").GetRawText());
            JsonNode? stored = null;
            var (verdict, detail) = kind.DefinitionErrors.All is [var error, ..] ? ("bad schema", error.Message)
                : kind.Check(one.GetProperty("value").GetRawText(), out stored) is { Length: > 0 } errors
                    ? ("invalid", errors)
                    : ("valid", stored?.ToJsonString());
            if (verdict != one.GetProperty("verdict").GetString()
                || (one.TryGetProperty("stored", out var wanted) && wanted.GetRawText() != detail))
            {
                differences.Add($"{one.GetRawText()} but here {verdict}: {detail}");
            }
        }

        Assert.True(differences.Count == 0, string.Join('\n', differences));
    }

    [Theory]
    [InlineData("""{"type":"string","pattern":"^\\u0061+\\Z"}""")]
    [InlineData("""{"type":"string","x-kubernetes-validations":[{"rule":"self.matches('^(?x) a +$')"}]}""")]
    [InlineData("""{"type":"string","x-kubernetes-validations":[{"rule":"self.reverse() == self"}]}""")]
    [InlineData("""{"type":"string","x-kubernetes-validations":[{"rule":"self in ['aa', 1]"}]}""")]
    public void A_definition_that_only_an_earlier_version_accepted_keeps_working_and_can_be_updated(string schema)
    {
        var kind = new OneFieldKind(schema);
        Assert.True(kind.DefinitionErrors.Any);
        Assert.Equal("", kind.Check("\"aa\"", out _));
        Assert.NotEqual("", kind.Check("\"ab\"", out _));

        var updated = kind.Definition.DeepClone().AsObject();
        updated["metadata"]!["labels"] = new JsonObject { ["a"] = "b" };
        Assert.Empty(ObjectValidation.Validate(updated, kind.Definition, CustomResourceDefinition.Resource, null).All);
    }
}
