using System.Collections.Immutable;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace ControlPlane.Analyzers;

/// <summary>
/// Rejects a switch statement that does not name each case of a closed type. The compiler checks only expressions.
/// </summary>
/// <remarks>A guarded label names its case too. A <c>default</c> handles the rest, unless it only throws.</remarks>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
internal sealed class ClosedSwitchAnalyzer : DiagnosticAnalyzer
{
    private static readonly DiagnosticDescriptor MissingCase = new(
        "CP0005", "Missing case", "This switch omits {0}; add a case for each, or a default that handles the rest",
        "Reliability", DiagnosticSeverity.Warning, isEnabledByDefault: true);

    public override ImmutableArray<DiagnosticDescriptor> SupportedDiagnostics { get; } = [MissingCase];

    public override void Initialize(AnalysisContext context)
    {
        context.EnableConcurrentExecution();
        context.ConfigureGeneratedCodeAnalysis(GeneratedCodeAnalysisFlags.None);
        context.RegisterOperationAction(Check, OperationKind.Switch);
    }

    private static void Check(OperationAnalysisContext context)
    {
        var statement = (ISwitchOperation)context.Operation;
        if (statement.Value.Type is not { IsClosed: true } type || statement.Cases.Any(HandlesRest)) return;
        var named = statement.Cases.SelectMany(section => section.Clauses).OfType<IPatternCaseClauseOperation>()
            .SelectMany(clause => TypesIn(clause.Pattern)).ToHashSet<ITypeSymbol>(SymbolEqualityComparer.Default);
        var missing = string.Join(", ", MissingIn(type).Select(one => one.Name));
        if (missing.Length == 0) return;
        context.ReportDiagnostic(Diagnostic.Create(MissingCase, statement.Value.Syntax.GetLocation(), missing));

        IEnumerable<ITypeSymbol> MissingIn(ITypeSymbol parent)
        {
            if (named.Contains(parent)) return [];
            if (!parent.IsClosed) return [parent];
            return parent.GetClosedDerivedTypeInfo(context.CancellationToken).ClosedDerivedTypes.SelectMany(MissingIn);
        }
    }

    private static bool HandlesRest(ISwitchCaseOperation section) =>
        section.Clauses.Any(clause => clause is IDefaultCaseClauseOperation) && section.Body is not [IThrowOperation];

    private static IEnumerable<ITypeSymbol> TypesIn(IPatternOperation pattern) => pattern switch
    {
        IBinaryPatternOperation either => [.. TypesIn(either.LeftPattern), .. TypesIn(either.RightPattern)],
        _ when SymbolEqualityComparer.Default.Equals(pattern.NarrowedType, pattern.InputType) => [],
        _ => [pattern.NarrowedType],
    };
}
