using System.Text;

namespace ControlPlane.Api.Expressions;

/// <summary>String functions. Lengths and indexes count Unicode code points, not UTF-16 code units.</summary>
internal static class StringFunctions
{
    // A request is at most 3 MB, so no rule needs a longer string.
    private const int LengthMax = 4_000_000;

    private static readonly CelError TooLong = new($"the string would be longer than {LengthMax} characters");

    public static IEnumerable<Function> All =>
    [
        Function.Of<string>("size(string) -> int", text => Length(text)),
        Function.Of<string>("(string).size() -> int", text => Length(text)),
        Function.Of<byte[]>("size(bytes) -> int", bytes => (long)bytes.Length).WithConstantCost(),
        Function.Of<byte[]>("(bytes).size() -> int", bytes => (long)bytes.Length).WithConstantCost(),
        Function.Of<string, string>("(string).startsWith(string) -> bool",
            (text, part) => text.StartsWith(part, StringComparison.Ordinal)),
        Function.Of<string, string>("(string).endsWith(string) -> bool",
            (text, part) => text.EndsWith(part, StringComparison.Ordinal)),
        Function.Of<string, string>("(string).contains(string) -> bool",
            (text, part) => text.Contains(part, StringComparison.Ordinal)),
        Function.Of<string, long>("(string).charAt(int) -> string",
            (text, index) => index == Length(text) ? "" : Substring(text, index, index + 1)),
        Function.Of<string, string>("(string).indexOf(string) -> int", (text, part) => IndexOf(text, part, 0)),
        Function.Of<string, string, long>("(string).indexOf(string, int) -> int", IndexOf),
        Function.Of<string, string>("(string).lastIndexOf(string) -> int",
            (text, part) => part.Length == 0 ? Length(text)
                : LastIndexOf(text, part, Math.Max(0, Length(text) - 1))),
        Function.Of<string, string, long>("(string).lastIndexOf(string, int) -> int", LastIndexOf),
        Function.Of<string>("(string).lowerAscii() -> string", text => Map(text, char.IsAsciiLetterUpper, 32)),
        Function.Of<string>("(string).upperAscii() -> string", text => Map(text, char.IsAsciiLetterLower, -32)),
        Function.Of<string>("(string).trim() -> string", text => text.Trim()),
        Function.Of<string>("(string).reverse() -> string",
            text => string.Concat(text.EnumerateRunes().Reverse().Select(letter => letter.ToString())))
            .Legacy("compare parts with substring() instead"),
        Function.Of<string>("strings.quote(string) -> string", Quote),
        Function.Of<string, long>(
            "(string).substring(int) -> string", (text, start) => Substring(text, start, Length(text))),
        Function.Of<string, long, long>("(string).substring(int, int) -> string", Substring),
        Function.Of<string, string, string>("(string).replace(string, string) -> string",
            (text, old, other) => Replace(text, old, other, -1)),
        Function.Of<string, string, string, long>("(string).replace(string, string, int) -> string", Replace),
        Function.Of<string, string>(
            "(string).split(string) -> list(string)", (text, separator) => Split(text, separator, -1)),
        Function.Of<string, string, long>("(string).split(string, int) -> list(string)", Split),
        Function.Of<ListValue>("(list(string)).join() -> string", list => Join(list, "")),
        Function.Of<ListValue, string>("(list(string)).join(string) -> string", Join),
        Function.Of<string, ListValue>("(string).format(list(dyn)) -> string", CelFormatter.Format),
    ];

    /// <summary>Returns the string, or an error if it is too long.</summary>
    public static object Bounded(StringBuilder text) => text.Length > LengthMax ? TooLong : text.ToString();

    /// <summary>
    /// Returns a CEL string literal. Only quotes, backslashes and the named control characters are escaped.
    /// </summary>
    public static string Quote(string text)
    {
        var quoted = new StringBuilder().Append('"');
        foreach (var letter in text)
        {
            if ("\a\b\f\n\r\t\v\\\"".IndexOf(letter) is not (>= 0 and var index)) quoted.Append(letter);
            else quoted.Append('\\').Append("abfnrtv\\\""[index]);
        }

        return quoted.Append('"').ToString();
    }

    private static long Length(string text)
    {
        var count = 0L;
        foreach (var letter in text) count += char.IsLowSurrogate(letter) ? 0 : 1;
        return count;
    }

    // Converts a code point index to a UTF-16 offset, or -1 if it is out of range. The end of the string is in range.
    private static int OffsetOf(string text, long index)
    {
        if (index < 0) return -1;
        for (var i = 0; i < text.Length; i++)
        {
            if (char.IsLowSurrogate(text[i])) continue;
            if (index-- == 0) return i;
        }

        return index == 0 ? text.Length : -1;
    }

    private static object Substring(string text, long start, long end)
    {
        var from = OffsetOf(text, start);
        var to = OffsetOf(text, end);
        if (from < 0) return new CelError($"index out of range: {start}");
        if (to < 0) return new CelError($"index out of range: {end}");
        return from <= to
            ? text[from..to]
            : new CelError($"invalid substring range. start: {start}, end: {end}");
    }

    private static object IndexOf(string text, string part, long start)
    {
        if (start < 0) return new CelError($"index out of range: {start}");
        var from = OffsetOf(text, start);
        if (from < 0) return part.Length == 0 ? start : -1L;
        var found = text.IndexOf(part, from, StringComparison.Ordinal);
        return found < 0 ? -1L : Length(text[..found]);
    }

    private static object LastIndexOf(string text, string part, long start)
    {
        if (start < 0) return new CelError($"index out of range: {start}");
        if (start >= Length(text)) return part.Length == 0 ? start : -1L;
        var from = OffsetOf(text, start);
        var found = text.AsSpan(0, Math.Min(text.Length, from + part.Length)).LastIndexOf(part);
        return found < 0 ? -1L : Length(text[..found]);
    }

    private static string Map(string text, Func<char, bool> predicate, int distance) =>
        string.Create(text.Length, text, (letters, source) =>
        {
            for (var i = 0; i < letters.Length; i++)
            {
                letters[i] = predicate(source[i]) ? (char)(source[i] + distance) : source[i];
            }
        });

    /// <summary>Returns the index after the code point at <paramref name="index"/>, or -1 at the end.</summary>
    private static int AfterCodePoint(string text, int index)
    {
        if (index >= text.Length) return -1;
        return index + (char.IsSurrogatePair(text, index) ? 2 : 1);
    }

    private static object Replace(string text, string old, string other, long countMax)
    {
        var result = new StringBuilder();
        var start = 0;
        // An empty string matches before every code point and at the end.
        for (var count = 0L; count != countMax && result.Length <= LengthMax; count++)
        {
            var found = old.Length > 0 || count == 0
                ? text.IndexOf(old, start, StringComparison.Ordinal)
                : AfterCodePoint(text, start);
            if (found < 0) break;
            result.Append(text, start, found - start).Append(other);
            start = found + old.Length;
        }

        return Bounded(result.Append(text, start, text.Length - start));
    }

    private static object Split(string text, string separator, long countMax)
    {
        if (countMax == 0) return ListValue.Of([]);
        var limit = countMax is < 0 or > int.MaxValue ? int.MaxValue : (int)countMax;
        if (separator.Length > 0) return ListValue.Of(text.Split(separator, limit));
        var letters = new List<object?>();
        for (var i = 0; i < text.Length; i += char.IsHighSurrogate(text[i]) ? 2 : 1)
        {
            if (letters.Count == limit - 1)
            {
                letters.Add(text[i..]);
                break;
            }

            letters.Add(text.Substring(i, char.IsHighSurrogate(text[i]) && i + 1 < text.Length ? 2 : 1));
        }

        return ListValue.Of(letters);
    }

    private static object Join(ListValue list, string separator)
    {
        var result = new StringBuilder();
        for (var i = 0; i < list.Count && result.Length <= LengthMax; i++)
        {
            if (list[i] is not string text) return list[i] as CelError ?? CelError.NoOverload;
            result.Append(i == 0 ? "" : separator).Append(text);
        }

        return Bounded(result);
    }
}
