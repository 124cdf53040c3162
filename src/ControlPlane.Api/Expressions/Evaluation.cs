using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Expressions;

/// <summary>One run of an expression.</summary>
internal sealed class Evaluation(object?[] variables, Budget budget)
{
    /// <summary>The values of names; a loop writes its own.</summary>
    public object?[] Variables { get; } = variables;

    public Budget Budget { get; } = budget;
}

/// <summary>A compiled part of an expression.</summary>
/// <returns>Its value, or a <see cref="Problem"/>.</returns>
internal delegate object? Code(Evaluation run);
