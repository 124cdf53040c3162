using System.Text;

namespace ControlPlane.Api.Patterns;

/// <summary>A node of a regular expression's syntax tree.</summary>
/// <param name="Size">An upper bound on the number of instructions that it compiles to.</param>
/// <param name="RepeatCount">The largest product of nested repetition counts in it.</param>
internal closed record PatternNode(long Size, int RepeatCount);

/// <summary>Matches one code point.</summary>
/// <param name="Parts">Their union is the class; a negated part contributes its complement.</param>
internal sealed record ClassNode((CharacterSet Set, bool IsNegated)[] Parts, bool IsNegated, bool IgnoresCase)
    : PatternNode(1, 1)
{
    public bool Matches(Rune rune)
    {
        foreach (var (set, isNegated) in Parts)
        {
            if ((set.Contains(rune.Value) || (IgnoresCase && ContainsOtherCase(set, rune))) != isNegated)
            {
                return !IsNegated;
            }
        }

        return IsNegated;
    }

    // Fold case twice to reach the third form that some letters have, such as the Kelvin sign and final sigma.
    private static bool ContainsOtherCase(CharacterSet set, Rune rune)
    {
        var lower = Rune.ToLowerInvariant(rune);
        var upper = Rune.ToUpperInvariant(rune);
        return set.Contains(lower.Value) || set.Contains(upper.Value)
            || set.Contains(Rune.ToUpperInvariant(lower).Value) || set.Contains(Rune.ToLowerInvariant(upper).Value);
    }
}

internal enum Anchor
{
    TextStart,
    TextEnd,
    LineStart,
    LineEnd,
    WordBoundary,
    NoWordBoundary,
}

internal sealed record AnchorNode(Anchor Anchor) : PatternNode(1, 1);

internal sealed record SequenceNode(PatternNode[] Parts)
    : PatternNode(Parts.Sum(part => part.Size) + 1, Parts.Select(part => part.RepeatCount).DefaultIfEmpty(1).Max());

internal sealed record ChoiceNode(PatternNode[] Parts)
    : PatternNode(Parts.Sum(part => part.Size + 2), Parts.Max(part => part.RepeatCount));

/// <param name="Max">Null if unbounded.</param>
internal sealed record RepeatNode(PatternNode Body, int Min, int? Max, bool IsLazy)
    : PatternNode(
        (Math.Max(1, Max ?? Min) * (Body.Size + 1)) + 1, Math.Max(1, Max ?? Min) * Body.RepeatCount);
