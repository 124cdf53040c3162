namespace ControlPlane.Api.Expressions;

/// <summary>
/// Escapes field names that are not valid CEL identifiers: <c>a-b</c> becomes <c>a__dash__b</c>, and <c>namespace</c>
/// becomes <c>__namespace__</c>.
/// </summary>
internal static class FieldNames
{
    private static readonly (string Plain, string Escaped)[] Escapes =
        [("__", "__underscores__"), (".", "__dot__"), ("-", "__dash__"), ("/", "__slash__")];

    private static readonly string[] ReservedWords =
    [
        "true", "false", "null", "in", "as", "break", "const", "continue", "else", "for", "function", "if", "import",
        "let", "loop", "package", "namespace", "return", "var", "void", "while",
    ];

    public static string Escape(string name) => ReservedWords.Contains(name)
        ? $"__{name}__"
        // Escape "__" first, because every escape sequence contains it.
        : Escapes.Aggregate(name, (text, sign) => text.Replace(sign.Plain, sign.Escaped));

    /// <summary>Returns the JSON field name for a CEL identifier.</summary>
    public static string Unescape(string name)
    {
        if (name.Length > 4 && name.StartsWith("__") && name.EndsWith("__") && ReservedWords.Contains(name[2..^2]))
        {
            return name[2..^2];
        }

        var text = new System.Text.StringBuilder();
        for (var i = 0; i < name.Length;)
        {
            var sign = Escapes.FirstOrDefault(
                sign => string.CompareOrdinal(name, i, sign.Escaped, 0, sign.Escaped.Length) == 0);
            text.Append(sign.Plain ?? name[i].ToString());
            i += sign.Escaped?.Length ?? 1;
        }

        return text.ToString();
    }
}
