using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace ControlPlane;

/// <summary>
/// Assertions that are also active in Release. Compiled into Api and into each project that does not reference Api, so
/// that the pure projects need no common reference.
/// </summary>
internal static class Invariant
{
    /// <exception cref="InvariantViolationException">The condition is false.</exception>
    public static void That(
        [DoesNotReturnIf(false)] bool condition, [CallerArgumentExpression(nameof(condition))] string? text = null)
    {
        if (!condition) throw new InvariantViolationException($"invariant violated: {text}");
    }
}

/// <summary>A bug, never an outcome. Only the process's last handler catches it.</summary>
internal sealed class InvariantViolationException(string message) : Exception(message);
