using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>The state of one evaluation of an expression.</summary>
internal sealed class Evaluation(object?[] variables, Budget budget)
{
    /// <summary>The variable values by slot. Comprehensions write their iteration variables here.</summary>
    public object?[] Variables { get; } = variables;

    public Budget Budget { get; } = budget;
}

/// <summary>A compiled subexpression.</summary>
/// <returns>Its value, or a <see cref="CelError"/>.</returns>
internal delegate object? Evaluator(Evaluation run);
