using System.Globalization;
using System.Text;

namespace ControlPlane.Api.Patterns;

/// <summary>Parses RE2 syntax as Go's <c>regexp</c> package does. Use one instance per pattern.</summary>
internal sealed class PatternParser(string text)
{
    private const int RepeatCountMax = 1000, DepthMax = 200;

    private int _position;
    private Flags _flags;

    [Flags]
    private enum Flags
    {
        None = 0,
        IgnoreCase = 1,
        Multiline = 2,
        DotMatchesNewline = 4,
        Ungreedy = 8,
    }

    private ReadOnlySpan<char> Rest => text.AsSpan(_position);

    /// <exception cref="FormatException">The pattern is invalid.</exception>
    public PatternNode Parse()
    {
        var whole = ParseChoice(0);
        return Rest.IsEmpty ? whole : throw new FormatException("unexpected )");
    }

    private bool Accept(string token)
    {
        if (!Rest.StartsWith(token)) return false;
        _position += token.Length;
        return true;
    }

    private int NextCodePoint()
    {
        Rune.DecodeFromUtf16(Rest, out var rune, out var length);
        _position += length;
        return rune.Value;
    }

    private FormatException Error(string problem, int start) =>
        new($"{problem}: `{text.AsSpan(start, Math.Min(_position - start, 40))}`");

    private PatternNode ParseChoice(int depth)
    {
        if (depth > DepthMax) throw new FormatException("expression nests too deeply");
        var choices = new List<PatternNode>();
        do
        {
            var parts = new List<PatternNode>();
            while (Rest is not ([] or ['|' or ')', ..]))
            {
                if (!TryRepeat(parts)) ParseAtom(parts, depth);
            }

            choices.Add(new SequenceNode([.. parts]));
        }
        while (Accept("|"));

        return choices is [var only] ? only : new ChoiceNode([.. choices]);
    }

    private bool TryRepeat(List<PatternNode> parts)
    {
        var start = _position;
        if (ReadBounds() is not var (min, max)) return false;
        var isLazy = Accept("?") != _flags.HasFlag(Flags.Ungreedy);
        if (parts.Count == 0) throw Error("missing argument to repetition operator", start);
        if (ReadBounds() is not null) throw Error("invalid nested repetition operator", start);
        // "a?(?i)?(?i)?" stacks repetitions without parentheses.
        if (parts[^1] is RepeatNode { Body: RepeatNode }) throw Error("invalid nested repetition operator", start);
        var repeat = min > max || Math.Max(min, max ?? 0) > RepeatCountMax
            ? null : new RepeatNode(parts[^1], min, max, isLazy);
        parts[^1] = repeat is { RepeatCount: <= RepeatCountMax } ? repeat : throw Error("invalid repeat count", start);
        return true;
    }

    // A brace that does not start a valid count is a literal.
    private (int Min, int? Max)? ReadBounds()
    {
        if (Accept("*")) return (0, null);
        if (Accept("+")) return (1, null);
        if (Accept("?")) return (0, 1);
        var start = _position;
        if (Accept("{") && ReadCount() is { } min)
        {
            var max = Accept(",") ? ReadCount() : min;
            if (Accept("}")) return (min, max);
        }

        _position = start;
        return null;
    }

    private int? ReadCount()
    {
        var length = Rest.IndexOfAnyExceptInRange('0', '9') is var end and >= 0 ? end : Rest.Length;
        if (length == 0 || (length > 1 && Rest[0] == '0')) return null;
        var count = length > 8 ? int.MaxValue : int.Parse(Rest[..length], CultureInfo.InvariantCulture);
        _position += length;
        return count;
    }

    private void ParseAtom(List<PatternNode> parts, int depth)
    {
        var isMultiline = _flags.HasFlag(Flags.Multiline);
        if (Accept("(")) ParseGroup(parts, depth);
        else if (Accept("[")) parts.Add(ParseClass());
        else if (Accept("^")) parts.Add(new AnchorNode(isMultiline ? Anchor.LineStart : Anchor.TextStart));
        else if (Accept("$")) parts.Add(new AnchorNode(isMultiline ? Anchor.LineEnd : Anchor.TextEnd));
        else if (Accept(@"\A")) parts.Add(new AnchorNode(Anchor.TextStart));
        else if (Accept(@"\z")) parts.Add(new AnchorNode(Anchor.TextEnd));
        else if (Accept(@"\b")) parts.Add(new AnchorNode(Anchor.WordBoundary));
        else if (Accept(@"\B")) parts.Add(new AnchorNode(Anchor.NoWordBoundary));
        else if (Accept("."))
        {
            parts.Add(_flags.HasFlag(Flags.DotMatchesNewline)
                ? Class([(CharacterSet.Any, false)])
                : Literal('\n') with { IsNegated = true });
        }
        else if (Accept(@"\Q"))
        {
            while (!Rest.IsEmpty && !Accept(@"\E")) parts.Add(Literal(NextCodePoint()));
        }
        else
        {
            parts.Add(ReadNamedSet() is { } named ? Class([named]) : Literal(ReadCharacter()));
        }
    }

    private ClassNode Literal(int codePoint) => Class([(CharacterSet.Of([(codePoint, codePoint)]), false)]);

    private ClassNode Class((CharacterSet, bool)[] parts) => new(parts, false, _flags.HasFlag(Flags.IgnoreCase));

    private void ParseGroup(List<PatternNode> parts, int depth)
    {
        var start = _position - 1;
        var outer = _flags;
        if (Accept("?P<") || Accept("?<"))
        {
            var nameStart = _position;
            while (Rest is [var letter, ..] && (char.IsAsciiLetterOrDigit(letter) || letter == '_')) _position++;
            if (_position == nameStart || !Accept(">")) throw Error("invalid named capture", start);
        }
        else if (Accept("?"))
        {
            ReadFlags(start);
            // "(?i)" applies until the end of the enclosing group.
            if (text[_position - 1] == ')') return;
        }

        parts.Add(ParseChoice(depth + 1));
        if (!Accept(")")) throw Error("missing closing )", start);
        _flags = outer;
    }

    private void ReadFlags(int start)
    {
        var isClearing = false;
        var isPending = false;
        while (!Rest.IsEmpty)
        {
            var letter = text[_position++];
            if (letter is ':' or ')' && !isPending) return;
            if (letter == '-' && !isClearing)
            {
                isClearing = isPending = true;
                continue;
            }

            if ("imsU".IndexOf(letter) is not (>= 0 and var bit)) break;
            _flags = isClearing ? _flags & ~(Flags)(1 << bit) : _flags | (Flags)(1 << bit);
            isPending = false;
        }

        throw Error("invalid or unsupported Perl syntax", start);
    }

    private ClassNode ParseClass()
    {
        var start = _position - 1;
        var isNegated = Accept("^");
        var ranges = new List<(int, int)>();
        var named = new HashSet<(CharacterSet, bool)>();
        // A closing bracket in the first position is a literal.
        for (var isFirst = true; isFirst || !Accept("]"); isFirst = false)
        {
            if (Rest.IsEmpty) throw Error("missing closing ]", start);
            if ((ReadPosixSet() ?? ReadNamedSet()) is { } set)
            {
                named.Add(set);
                continue;
            }

            var rangeStart = _position;
            var first = ReadCharacter();
            var last = Rest is ['-', not ']', ..] && Accept("-") ? ReadCharacter() : first;
            if (last < first) throw Error("invalid character class range", rangeStart);
            ranges.Add((first, last));
        }

        return Class([(CharacterSet.Of(ranges), false), .. named]) with { IsNegated = isNegated };
    }

    private (CharacterSet, bool)? ReadPosixSet()
    {
        const int NameLengthMax = 32;
        if (!Rest.StartsWith("[:")) return null;
        var length = Rest[2..Math.Min(Rest.Length, NameLengthMax)].IndexOf(":]");
        if (length < 0) return null;
        var start = _position;
        var name = Rest.Slice(2, length).ToString();
        _position += length + 4;
        var isNegated = name.StartsWith('^');
        return (CharacterSet.Posix(isNegated ? name[1..] : name)
            ?? throw Error("invalid character class range", start), isNegated);
    }

    // \d, \s, \w, \pL, \p{Greek} and their negations.
    private (CharacterSet, bool)? ReadNamedSet()
    {
        if (Rest is not ['\\', var letter, ..] || !"dDsSwWpP".Contains(letter)) return null;
        var start = _position;
        var isNegated = char.IsAsciiLetterUpper(letter);
        _position += 2;
        switch (letter)
        {
            case 'd' or 'D':
                return (CharacterSet.Posix("digit")!, isNegated);
            case 'w' or 'W':
                return (CharacterSet.Posix("word")!, isNegated);
            case 's' or 'S':
                return (CharacterSet.Whitespace, isNegated);
        }

        var name = ReadBraced() ?? (Rest.IsEmpty ? "" : text[_position++].ToString());
        if (name.StartsWith('^'))
        {
            name = name[1..];
            isNegated = !isNegated;
        }

        return (CharacterSet.Unicode(name) ?? throw Error("invalid character class range", start), isNegated);
    }

    private string? ReadBraced()
    {
        if (!Rest.StartsWith("{") || Rest.IndexOf('}') is not (> 0 and var end)) return null;
        var inner = Rest[1..end].ToString();
        _position += end + 1;
        return inner;
    }

    private int ReadCharacter()
    {
        var start = _position;
        if (!Accept(@"\")) return NextCodePoint();
        if (Rest.IsEmpty) throw new FormatException("trailing backslash at end of expression");
        var letter = NextCodePoint();
        // A single digit from 1 to 7 would be a backreference.
        if (letter == '0' || (letter is >= '1' and <= '7' && Rest is [>= '0' and <= '7', ..]))
        {
            var value = letter - '0';
            for (var i = 0; i < 2 && Rest is [>= '0' and <= '7', ..]; i++) value = (value * 8) + NextCodePoint() - '0';
            return value;
        }

        if (letter == 'x') return ReadHex() ?? throw Error("invalid escape sequence", start);
        if (letter < 128 && "afnrtv".IndexOf((char)letter) is >= 0 and var index) return "\a\f\n\r\t\v"[index];
        return letter < 128 && !char.IsAsciiLetterOrDigit((char)letter)
            ? letter
            : throw Error("invalid escape sequence", start);
    }

    private int? ReadHex()
    {
        var digits = ReadBraced();
        if (digits is null && Rest.Length >= 2)
        {
            digits = Rest[..2].ToString();
            _position += 2;
        }

        return uint.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var value)
            && value <= CharacterSet.CodePointMax ? (int)value : null;
    }
}
