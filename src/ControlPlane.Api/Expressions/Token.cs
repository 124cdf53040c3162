namespace ControlPlane.Api.Expressions;

internal enum TokenKind
{
    End,
    Name,

    /// <summary>A number, string or bytes literal.</summary>
    Literal,
    Operator,

    /// <summary>Invalid input. The token's text is the error message.</summary>
    Error,
}

/// <param name="Value">
/// A literal's value. Signed integers are <see cref="Int128"/>, because the parser applies the sign.
/// </param>
/// <param name="Position">The index of the first character.</param>
internal readonly record struct Token(TokenKind Kind, string Text, object? Value, int Position)
{
    public bool Is(string sign) => Kind == TokenKind.Operator && Text == sign;
}
