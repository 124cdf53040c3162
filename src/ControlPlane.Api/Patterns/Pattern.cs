using System.Text.RegularExpressions;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Patterns;

/// <summary>A regular expression with the syntax and semantics of RE2, as Kubernetes uses in schemas and CEL rules. It
/// matches code points, and charges its work to a budget. Thread-safe.</summary>
/// <remarks>.NET's engine differs in classes, anchors and surrogate pairs, and its linear-time mode cannot be metered.
/// </remarks>
internal sealed class Pattern
{
    private const int SizeMax = 100_000;

    private readonly string _text;
    private readonly Lazy<PatternProgram>? _program;
    private readonly Regex? _legacy;

    private Pattern(string text, PatternNode root)
    {
        _text = text;
        _program = new(() => new(root));
        Size = (int)root.Size;
    }

    private Pattern(string text, Regex legacy)
    {
        _text = text;
        _legacy = legacy;
        Size = text.Length;
    }

    /// <summary>The approximate number of instructions.</summary>
    public int Size { get; }

    /// <summary>Parses a pattern, which is compiled on first use.</summary>
    /// <returns>Null if it is invalid, with the error in <paramref name="problem"/>.</returns>
    public static Pattern? Parse(string text, out string problem)
    {
        problem = "expression too large";
        try
        {
            return text.Length <= SizeMax && new PatternParser(text).Parse() is { Size: <= SizeMax } root
                ? new(text, root)
                : null;
        }
        catch (FormatException invalid)
        {
            problem = invalid.Message;
            return null;
        }
    }

    /// <summary>
    /// Parses a pattern from a stored definition. Version 0.1 accepted .NET syntax, so a pattern that is not valid RE2
    /// falls back to that.
    /// </summary>
    /// <returns>Null if it is invalid in both dialects.</returns>
    public static Pattern? ParseStored(string text)
    {
        if (Parse(text, out _) is { } pattern) return pattern;
        try
        {
            return new(text, new Regex(text, RegexOptions.NonBacktracking | RegexOptions.CultureInvariant));
        }
        catch (Exception invalid) when (invalid is ArgumentException or NotSupportedException)
        {
            return null;
        }
    }

    /// <returns>False if there is no match or the budget is exhausted.</returns>
    public bool IsMatch(string text, Budget budget) => Find(text, 0, stopsEarly: true, budget) is not null;

    /// <summary>
    /// Enumerates the non-overlapping matches. As in Go, an empty match directly after another match is skipped.
    /// </summary>
    public IEnumerable<string> Matches(string text, Budget budget)
    {
        var previousEnd = -1;
        for (var from = 0; from <= text.Length && Find(text, from, stopsEarly: false, budget) is var (start, end);)
        {
            if (end > start || start != previousEnd) yield return text[start..end];
            previousEnd = end;
            from = end > start ? end : end + (end < text.Length && char.IsHighSurrogate(text[end]) ? 2 : 1);
        }
    }

    public override string ToString() => _text;

    private (int Start, int End)? Find(string text, int from, bool stopsEarly, Budget budget)
    {
        if (_program is not null) return _program.Value.Find(text, from, stopsEarly, budget);
        return budget.Spend(1 + ((text.Length - from) / 10)) && _legacy!.Match(text, from) is { Success: true } match
            ? (match.Index, match.Index + match.Length)
            : null;
    }
}
