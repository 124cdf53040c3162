namespace ControlPlane.Api.Documents;

/// <summary>Truncates request data for use in error messages.</summary>
public static class Excerpt
{
    /// <summary>
    /// Returns the string, or its first <paramref name="lengthMax"/> characters and "…" if it is longer.
    /// </summary>
    public static string Of(string text, int lengthMax)
    {
        if (text.Length <= lengthMax) return text;
        // A lone surrogate cannot be encoded as UTF-8.
        var end = char.IsHighSurrogate(text[lengthMax - 1]) ? lengthMax - 1 : lengthMax;
        return string.Concat(text.AsSpan(0, end), "…");
    }
}
