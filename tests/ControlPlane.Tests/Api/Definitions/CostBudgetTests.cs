namespace ControlPlane.Tests.Api.Definitions;

/// <summary>A cost budget bounds work that grows with the schema size times the object size.</summary>
public sealed class CostBudgetTests
{
    [Fact]
    public void Defaults_cannot_inflate_an_object()
    {
        var kind = ListOf("{'type':'object','properties':{'d':{'type':'string','default':'"
            + new string('a', 100_000) + "'}}}");
        Assert.Contains("the defaults of the schema would add more", kind.Check(Many(3_000, _ => "{}"), out _));
        Assert.Equal("", kind.Check(Many(10, _ => "{}"), out _));
    }

    [Theory(Explicit = true)]
    [InlineData("allOf", "{'minimum':0}")]
    [InlineData("allOf", "{'minimum':9}")]
    [InlineData("anyOf", "{'type':'string'}")]
    [InlineData("oneOf", "{'not':{'minimum':0}}")]
    [InlineData("enum", "7")]
    [InlineData("x-kubernetes-validations", "{'rule':'true'}")]
    public void No_keyword_is_repeated_without_limit(string keyword, string entry)
    {
        var kind = ListOf($"{{'type':'integer','{keyword}':{Many(2_000, _ => entry)}}}");
        Assert.NotEqual("", kind.Check(Many(20_000, _ => "1"), out _));
    }

    [Fact]
    public void A_pattern_is_charged_for_its_states()
    {
        var kind = ListOf("{'type':'string','pattern':'[ab]*a[ab]{999}$'}");
        var text = $"\"{new string('a', 100_000)}\"";
        Assert.Contains("exceeded its cost budget", kind.Check(Many(10, _ => text), out _));
    }

    [Fact]
    public void A_large_object_of_an_ordinary_schema_is_within_the_budget()
    {
        var kind = ListOf("{'type':'object','required':['name'],'properties':{'name':{'type':'string','maxLength':63,"
            + "'pattern':'^[a-z0-9]([-a-z0-9]*[a-z0-9])?$'},'port':{'x-kubernetes-int-or-string':true,"
            + "'anyOf':[{'type':'integer'},{'type':'string'}]},'mode':{'type':'string','enum':['a','b','c']}}}");
        var value = Many(25_000, i => $$"""{"name":"a-rather-long-name-{{i}}","port":"web","mode":"c"}""");
        Assert.Equal("", kind.Check(value, out _));
    }

    private static OneFieldKind ListOf(string items) => new($"{{'type':'array','items':{items}}}".Replace('\'', '"'));

    private static string Many(int count, Func<int, string> item) =>
        $"[{string.Join(',', Enumerable.Range(0, count).Select(item))}]";
}
