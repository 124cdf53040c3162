using ControlPlane.Analyzers;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.Diagnostics;

namespace ControlPlane.Tests.Architecture;

public sealed class ClosedSwitchAnalyzerTests
{
    [Theory]
    [InlineData("case A: break;", "B, C")]
    [InlineData("case A or B: break; default: throw null;", "C")]
    [InlineData("case { Size: 1 }: break; case Inner: break;", "A")]
    [InlineData("case A: case Inner: break;", null)]
    [InlineData("case A { Size: 1 } or B: break; case C c when c.Size > 0: break;", null)]
    [InlineData("case A: break; default: break;", null)]
    public async Task A_switch_statement_names_each_case_or_handles_the_rest(string sections, string? missing)
    {
        var source = CSharpSyntaxTree.ParseText($$"""
            closed record Step { public int Size => 0; }
            closed record Inner : Step;
            sealed record A : Step;
            sealed record B : Inner;
            sealed record C : Inner;
            class Runner { void Run(Step step) { switch (step) { {{sections}} } } }
            """, cancellationToken: TestContext.Current.CancellationToken);
        var runtime = MetadataReference.CreateFromFile(typeof(object).Assembly.Location);
        var options = new CSharpCompilationOptions(OutputKind.DynamicallyLinkedLibrary);
        var analysis = CSharpCompilation.Create("sample", [source], [runtime], options)
            .WithAnalyzers([new ClosedSwitchAnalyzer()]);

        var diagnostics = await analysis.GetAllDiagnosticsAsync(TestContext.Current.CancellationToken);

        string[] expected = missing is null ? [] : [$"This switch omits {missing}"];
        Assert.Equal(expected, diagnostics.Select(one => one.GetMessage(null).Split(';')[0]));
    }
}
