using System.Collections.Immutable;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Diagnostics;

namespace ControlPlane.Analyzers;

/// <summary>Rejects statements and methods that do several things at once. It reads only syntax.</summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
internal sealed class ReadabilityAnalyzer : DiagnosticAnalyzer
{
    private const int MethodLinesMax = 70;

    private static readonly DiagnosticDescriptor TupleAssignment = Rule(
        "CP0001", "Tuple assignment", "This tuple assignment is not a swap; assign each value in its own statement");

    private static readonly DiagnosticDescriptor NestedNew = Rule(
        "CP0002", "Nested new without a type", "This new() is an argument of another; name its type or use a variable");

    private static readonly DiagnosticDescriptor ChainedConditional = Rule(
        "CP0003", "Chained conditional", "This conditional contains another; use early returns or a switch expression");

    private static readonly DiagnosticDescriptor LongMethod = Rule(
        "CP0004", "Long method", "This method has {0} lines, and may have {1}; move its steps to named methods");

    public override ImmutableArray<DiagnosticDescriptor> SupportedDiagnostics { get; } =
        [TupleAssignment, NestedNew, ChainedConditional, LongMethod];

    public override void Initialize(AnalysisContext context)
    {
        context.EnableConcurrentExecution();
        context.ConfigureGeneratedCodeAnalysis(GeneratedCodeAnalysisFlags.None);
        context.RegisterSyntaxTreeAction(CheckFile);
    }

    private static void CheckFile(SyntaxTreeAnalysisContext context)
    {
        foreach (var node in context.Tree.GetRoot(context.CancellationToken).DescendantNodes())
        {
            if (Check(node) is { } diagnostic) context.ReportDiagnostic(diagnostic);
        }
    }

    private static Diagnostic? Check(SyntaxNode node) => node switch
    {
        AssignmentExpressionSyntax assignment when JoinsUnrelatedValues(assignment) =>
            Diagnostic.Create(TupleAssignment, assignment.GetLocation()),
        ImplicitObjectCreationExpressionSyntax creation when IsArgumentOfImplicitNew(creation) =>
            Diagnostic.Create(NestedNew, creation.GetLocation()),
        ConditionalExpressionSyntax conditional when IsChained(conditional) =>
            Diagnostic.Create(ChainedConditional, conditional.GetLocation()),
        BaseMethodDeclarationSyntax or AccessorDeclarationSyntax => CheckLength(node),
        _ => null,
    };

    private static bool JoinsUnrelatedValues(AssignmentExpressionSyntax assignment)
    {
        if (WithoutParentheses(assignment.Right) is not TupleExpressionSyntax values) return false;
        return assignment.Left switch
        {
            DeclarationExpressionSyntax => true,
            TupleExpressionSyntax targets => !IsSwap(targets, values),
            _ => false,
        };
    }

    /// <summary>Whether a value reads an earlier target, so that two statements would assign something else.</summary>
    private static bool IsSwap(TupleExpressionSyntax targets, TupleExpressionSyntax values)
    {
        for (var index = 0; index < targets.Arguments.Count; index++)
        {
            var target = targets.Arguments[index].Expression;
            if (values.Arguments.Skip(index + 1).Any(value => Reads(value, target))) return true;
        }

        return false;
    }

    private static bool Reads(SyntaxNode value, ExpressionSyntax target) =>
        value.DescendantNodes().Any(part => !IsMemberName(part) && SyntaxFactory.AreEquivalent(part, target));

    private static bool IsMemberName(SyntaxNode node) =>
        node.Parent is MemberAccessExpressionSyntax access && access.Name == node;

    private static bool IsArgumentOfImplicitNew(ImplicitObjectCreationExpressionSyntax creation) =>
        creation.Parent is ArgumentSyntax { Parent.Parent: ImplicitObjectCreationExpressionSyntax };

    private static bool IsChained(ConditionalExpressionSyntax conditional)
    {
        ExpressionSyntax[] parts = [conditional.Condition, conditional.WhenTrue, conditional.WhenFalse];
        var isOutermost = conditional.Parent is not ConditionalExpressionSyntax;
        return isOutermost && parts.Any(part => WithoutParentheses(part) is ConditionalExpressionSyntax);
    }

    private static Diagnostic? CheckLength(SyntaxNode method)
    {
        var span = method.GetLocation().GetLineSpan();
        var lineCount = span.EndLinePosition.Line - span.StartLinePosition.Line + 1;
        if (lineCount <= MethodLinesMax) return null;
        return Diagnostic.Create(LongMethod, method.GetFirstToken().GetLocation(), lineCount, MethodLinesMax);
    }

    private static ExpressionSyntax WithoutParentheses(ExpressionSyntax expression) =>
        expression is ParenthesizedExpressionSyntax inner ? WithoutParentheses(inner.Expression) : expression;

    private static DiagnosticDescriptor Rule(string id, string title, string message) =>
        new(id, title, message, "Readability", DiagnosticSeverity.Warning, isEnabledByDefault: true);
}
