using System.Buffers;
using System.Text;

namespace ControlPlane.Api.Clients;

/// <summary>
/// Finds a string in a log, in any case. Color codes are ignored, unless the string has an escape character itself.
/// If a line matches, so does any block of lines around it. Thread-safe.
/// </summary>
internal sealed class LogGrep(string wanted)
{
    private static readonly SearchValues<char> Parameters = SearchValues.Create("0123456789;:");

    // With invariant globalization, Contains(OrdinalIgnoreCase) is not vectorized, but this is.
    private readonly SearchValues<string> _wanted = SearchValues.Create([wanted], StringComparison.OrdinalIgnoreCase);
    private readonly bool _ignoresColors = !wanted.Contains('\e');

    public bool IsIn(ReadOnlySpan<char> text) => Search(text.ToArray());

    public bool IsIn(ReadOnlySpan<byte> utf8)
    {
        var text = ArrayPool<char>.Shared.Rent(utf8.Length);
        var isFound = Search(text.AsSpan(0, Encoding.UTF8.GetChars(utf8, text)));
        ArrayPool<char>.Shared.Return(text);
        return isFound;
    }

    private bool Search(Span<char> text)
    {
        ReadOnlySpan<char> visible = _ignoresColors ? RemoveColors(text) : text;
        return visible.ContainsAny(_wanted);
    }

    // Works in place.
    private static Span<char> RemoveColors(Span<char> text)
    {
        var length = text.IndexOf('\e');
        if (length < 0) return text;
        for (var rest = text[length..]; !rest.IsEmpty;)
        {
            var next = rest[1..].IndexOf('\e');
            var part = next < 0 ? rest : rest[..(next + 1)];
            var visible = part[CodeLength(part)..];
            visible.CopyTo(text[length..]);
            length += visible.Length;
            rest = rest[part.Length..];
        }

        return text[..length];
    }

    // SGR ends with "m". GNU tools follow it with "erase in line", which ends with "K".
    private static int CodeLength(ReadOnlySpan<char> text)
    {
        if (text is not ['\e', '[', .. var rest]) return 0;
        var final = rest.IndexOfAnyExcept(Parameters);
        return final >= 0 && rest[final] is 'm' or 'K' ? final + 3 : 0;
    }
}
