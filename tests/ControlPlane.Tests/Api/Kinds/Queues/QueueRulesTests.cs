using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Rules;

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
    public void A_mistake_is_named_with_its_remedy(string spec, string expected)
    {
        var errors = new FieldErrors();
        new QueueRules().Validate(Queue("q", spec), errors);
        var error = Assert.Single(errors.All);
        Assert.Equal(expected, $"{error.Field}: {error.Message}");
    }

    [Fact]
    public void A_parent_exists_and_leads_to_the_top()
    {
        Assert.Equal("there is no such queue; create it first", Refusal("a", "b"));
        Store("a", "");
        Store("b", "a");
        Store("c", "b");
        Assert.Equal("", Refusal("d", "c"));
        Assert.Equal("a queue cannot be its own ancestor: a → c → b → a", Refusal("a", "c"));
        Assert.Equal("a queue cannot be its own ancestor: new → new", Refusal("new", "new"));
        // The queue can still be updated after its parent is deleted.
        _stored.Remove("b");
        Assert.Equal("", Refusal("c", "b"));
    }

    private string Refusal(string name, string parent)
    {
        try
        {
            new QueueRules().Admit(
                Queue(name, $"{{'parent':'{parent}'}}"), isNew: true,
                new Surroundings((_, _, other) => _stored.GetValueOrDefault(other), (_, _) => [], 0, 0));
            return "";
        }
        catch (ApiException refusal)
        {
            Assert.Equal(422, refusal.Status.Code);
            return refusal.Status.Message.Split($"\"{parent}\": ")[1];
        }
    }

    private void Store(string name, string parent) => _stored[name] = Queue(name, $"{{'parent':'{parent}'}}");

    private static JsonObject Queue(string name, string spec) => new()
    {
        ["metadata"] = new JsonObject { ["name"] = name },
        ["spec"] = JsonNode.Parse(spec.Replace('\'', '"')),
    };
}
