using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>A compiled Common Expression Language (CEL) expression. Immutable.</summary>
internal sealed class Expression
{
    private readonly Evaluator _code;
    private readonly int _slotCount;

    private Expression(TypedEvaluator whole, Compiler compiler)
    {
        _code = whole.Code;
        Type = whole.Type;
        _slotCount = compiler.SlotCount;
        Used = compiler.Used;
    }

    public CelType Type { get; }

    /// <summary>The names of the variables that the expression reads.</summary>
    public IReadOnlySet<string> Used { get; }

    /// <summary>Parses, type-checks and compiles an expression.</summary>
    /// <param name="isStrict">
    /// Rejects what Kubernetes rejects but version 0.1 accepted. Set for new definitions.
    /// </param>
    /// <returns>Null if the expression is invalid, with the error in <paramref name="fault"/>.</returns>
    public static Expression? Compile(
        string text, IEnumerable<(string Name, CelType Type)> variables, out CelCompileError? fault,
        bool isStrict = false)
    {
        if (Parser.Parse(text, out fault) is not { } syntax) return null;
        var compiler = new Compiler(variables, isStrict);
        var whole = compiler.Compile(syntax);
        fault = compiler.Error;
        return whole is null ? null : new(whole, compiler);
    }

    /// <summary>Evaluates the expression with the given variable values, in declaration order.</summary>
    /// <returns>The value, or a <see cref="CelError"/> if evaluation fails or exhausts the budget.</returns>
    public object? Run(Budget budget, params ReadOnlySpan<object?> variables)
    {
        var slots = new object?[Math.Max(_slotCount, variables.Length)];
        variables.CopyTo(slots);
        var value = _code(new(slots, budget));
        return budget.IsExhausted ? CelError.CostLimitExceeded : value;
    }
}
