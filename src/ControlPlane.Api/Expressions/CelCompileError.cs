namespace ControlPlane.Api.Expressions;

/// <summary>A syntax or type error in an expression.</summary>
/// <param name="Position">The index of the character at which the error starts.</param>
internal sealed record CelCompileError(int Position, string Text)
{
    /// <summary>Formats the error with its 1-based line and column.</summary>
    public string Locate(string expression)
    {
        var before = expression.AsSpan(0, Math.Min(Position, expression.Length));
        return $"{before.Count('\n') + 1}:{Position - before.LastIndexOf('\n')}: {Text}";
    }
}
