using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>An expression in Google's Common Expression Language (CEL), ready to run. Immutable.</summary>
internal sealed class Expression
{
    private readonly Code _code;
    private readonly int _slotCount;

    private Expression(Typed whole, Compiler compiler)
    {
        _code = whole.Code;
        Type = whole.Type;
        _slotCount = compiler.SlotCount;
        Used = compiler.Used;
    }

    public CelType Type { get; }

    /// <summary>The names of the variables that the expression reads.</summary>
    public IReadOnlySet<string> Used { get; }

    /// <summary>Reads an expression and checks its types.</summary>
    /// <returns>Null: it is wrong, and <paramref name="fault"/> says what and where.</returns>
    /// <param name="isStrict">Rejects what Kubernetes rejects and version 0.1 accepted. For new definitions.</param>
    public static Expression? Compile(
        string text, IEnumerable<(string Name, CelType Type)> variables, out Fault? fault, bool isStrict = false)
    {
        if (Parser.Parse(text, out fault) is not { } syntax) return null;
        var compiler = new Compiler(variables, isStrict);
        var whole = compiler.Compile(syntax);
        fault = compiler.Fault;
        return whole is null ? null : new(whole, compiler);
    }

    /// <summary>The value for these variables, in the order in which they were declared.</summary>
    /// <returns>A <see cref="Problem"/> where there is no value, or the budget is spent.</returns>
    public object? Run(Budget budget, params ReadOnlySpan<object?> variables)
    {
        var slots = new object?[Math.Max(_slotCount, variables.Length)];
        variables.CopyTo(slots);
        var value = _code(new(slots, budget));
        return budget.IsSpent ? Problem.TooCostly : value;
    }
}
