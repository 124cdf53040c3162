using ControlPlane.Analyzers;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.Diagnostics;

namespace ControlPlane.Tests.Architecture;

public sealed class ReadabilityAnalyzerTests
{
    [Theory]
    [InlineData("var (a, b) = (x, y);", "CP0001")]
    [InlineData("(a, b) = ((x, y));", "CP0001")]
    [InlineData("(a, var b) = (x, y);", "CP0001")]
    [InlineData("(a, b) = (a + 1, b + 1);", "CP0001")]
    [InlineData("(previous, current) = (current, next);", "CP0001")]
    [InlineData("(a, b) = (x, other.a);", "CP0001")]
    [InlineData("for (var (a, b) = (0, 0); ;) { }", "CP0001")]
    [InlineData("Run(() => (a, b) = (x, y));", "CP0001")]
    [InlineData("return new(1, name: new(2));", "CP0002")]
    [InlineData("return a ? 1 : b ? 2 : c ? 3 : 4;", "CP0003")]
    [InlineData("return a ? (b ? 1 : 2) : 3;", "CP0003")]
    public async Task A_statement_with_several_steps_is_rejected_once(string statement, string rule) =>
        Assert.Equal([rule], await RulesBrokenByAsync(statement));

    [Theory]
    [InlineData("(a, b) = (b, a);")]
    [InlineData("(items[i], items[j]) = (items[j], items[i]);")]
    [InlineData("(a, b) = (b, a + b);")]
    [InlineData("var (key, value) = Split(line);")]
    [InlineData("pair = (a, b);")]
    [InlineData("return new(new Inner(1));")]
    [InlineData("return a ? 1 : 2;")]
    public async Task A_swap_a_deconstruction_and_a_single_step_are_accepted(string statement) =>
        Assert.Empty(await RulesBrokenByAsync(statement));

    [Fact]
    public async Task A_method_may_have_70_lines()
    {
        Assert.Empty(await RulesBrokenByAsync(new string('\n', 69)));
        Assert.Equal(["CP0004"], await RulesBrokenByAsync(new string('\n', 70)));
    }

    private static async Task<string[]> RulesBrokenByAsync(string body)
    {
        var source = CSharpSyntaxTree.ParseText($"class C {{ object M() {{ {body} }} }}");
        var analysis = CSharpCompilation.Create("sample", [source]).WithAnalyzers([new ReadabilityAnalyzer()]);
        var diagnostics = await analysis.GetAnalyzerSyntaxDiagnosticsAsync(source, CancellationToken.None);
        return [.. diagnostics.Select(diagnostic => diagnostic.Id)];
    }
}
