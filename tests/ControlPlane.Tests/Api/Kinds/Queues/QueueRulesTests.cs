using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Tests.Api.Kinds.Queues;

public sealed class QueueRulesTests
{
    private readonly Dictionary<string, JsonObject> _stored = [];

    [Theory]
    [InlineData("{'weight':0}", "spec.weight: Invalid value: 0: must be between 1 and 10000, inclusive")]
    [InlineData("{'overtaking':-1}", "spec.overtaking: Invalid value: -1: must be between 0 and 100000, inclusive")]
    [InlineData("{'tier':'gold'}",
        "spec.tier: Unsupported value: \"gold\": supported values: \"production\", \"standard\", \"preemptible\"")]
    [InlineData("{'limit':{'cpu':'-1'}}", "spec.limit[cpu]: Invalid value: \"-1\": must be greater than or equal to 0")]
    [InlineData("{'guarantee':{'cpu':'2'},'limit':{'cpu':'1500m'}}",
        "spec.guarantee[cpu]: Invalid value: \"2\": must be at most the limit, which is 1500m")]
    [InlineData("{'borrowing':false}",
        "spec.guarantee: Required value: a queue with borrowing disabled can use only its guarantee")]
    public void An_invalid_spec_is_rejected_with_a_fix(string spec, string expected)
    {
        var errors = new FieldErrors();
        new QueueRules().Check(ObjectCheck.Of(Queue("q", spec), errors));
        var error = Assert.Single(errors.All);
        Assert.Equal(expected, $"{error.Field}: {error.Message}");
    }

    [Fact]
    public void A_parent_may_be_missing_but_must_not_form_a_cycle()
    {
        Assert.Equal("", Rejection("a", "b"));
        Store("a", "");
        Store("b", "a");
        Store("c", "b");
        Assert.Equal("", Rejection("d", "c"));
        Assert.Equal("a queue cannot be its own ancestor: a → c → b → a", Rejection("a", "c"));
        Assert.Equal("a queue cannot be its own ancestor: new → new", Rejection("new", "new"));
        // The queue can still be updated after its parent is deleted.
        _stored.Remove("b");
        Assert.Equal("", Rejection("c", "b"));
    }

    private string Rejection(string name, string parent)
    {
        try
        {
            new QueueRules().Admit(
                Queue(name, $"{{'parent':'{parent}'}}"), isNew: true,
                new Surroundings((_, _, other) => _stored.GetValueOrDefault(other), (_, _) => [], 0, 0));
            return "";
        }
        catch (ApiException rejection)
        {
            Assert.Equal(422, rejection.Status.Code);
            return rejection.Status.Message.Split($"\"{parent}\": ")[1];
        }
    }

    private void Store(string name, string parent) => _stored[name] = Queue(name, $"{{'parent':'{parent}'}}");

    private static JsonObject Queue(string name, string spec) => new()
    {
        ["metadata"] = new JsonObject { ["name"] = name },
        ["spec"] = JsonNode.Parse(spec.Replace('\'', '"')),
    };
}
