using System.Globalization;
using System.Text;

namespace ControlPlane.Api.Expressions;

/// <summary>Splits an expression into tokens.</summary>
internal sealed class Lexer(string text)
{
    private static readonly string[] Operators =
    [
        "==", "!=", "<=", ">=", "&&", "||",
        "<", ">", "+", "-", "*", "/", "%", "!", "?", ":", ".", ",", "(", ")", "[", "]", "{", "}",
    ];

    private int _position;

    private char Current => At(0);

    public Token Next()
    {
        SkipSpace();
        var start = _position;
        if (start == text.Length) return new(TokenKind.End, "end of input", null, start);
        if (char.IsAsciiDigit(Current) || (Current == '.' && char.IsAsciiDigit(At(1)))) return ReadNumber();
        if (PrefixLength() is { } prefixLength) return ReadString(prefixLength);
        if (char.IsAsciiLetter(Current) || Current == '_')
        {
            while (char.IsAsciiLetterOrDigit(Current) || Current == '_') _position++;
            return new(TokenKind.Name, text[start.._position], null, start);
        }

        foreach (var sign in Operators)
        {
            if (string.CompareOrdinal(text, start, sign, 0, sign.Length) != 0) continue;
            _position += sign.Length;
            return new(TokenKind.Operator, sign, null, start);
        }

        return ErrorToken($"Syntax error: token recognition error at: '{Current}'", start);
    }

    private char At(int offset) => _position + offset < text.Length ? text[_position + offset] : '\0';

    private static Token ErrorToken(string problem, int position) => new(TokenKind.Error, problem, null, position);

    private void SkipSpace()
    {
        while (_position < text.Length)
        {
            if (char.IsWhiteSpace(Current)) _position++;
            else if (Current == '/' && At(1) == '/')
            {
                while (_position < text.Length && Current != '\n') _position++;
            }
            else return;
        }
    }

    private Token ReadNumber()
    {
        var start = _position;
        if (Current == '0' && At(1) is 'x' or 'X')
        {
            _position += 2;
            while (char.IsAsciiHexDigit(Current)) _position++;
            return IntegerToken(text.AsSpan(start + 2, _position - start - 2), NumberStyles.AllowHexSpecifier, start);
        }

        SkipDigits();
        var isInteger = true;
        if (Current == '.' && char.IsAsciiDigit(At(1)))
        {
            isInteger = false;
            _position++;
            SkipDigits();
        }

        if (Current is 'e' or 'E' && (char.IsAsciiDigit(At(1)) || (At(1) is '+' or '-' && char.IsAsciiDigit(At(2)))))
        {
            isInteger = false;
            _position += 2;
            SkipDigits();
        }

        var digits = text.AsSpan(start, _position - start);
        return isInteger
            ? IntegerToken(digits, NumberStyles.None, start)
            : new(TokenKind.Literal, "", double.Parse(digits, CultureInfo.InvariantCulture), start);
    }

    private void SkipDigits()
    {
        while (char.IsAsciiDigit(Current)) _position++;
    }

    private Token IntegerToken(ReadOnlySpan<char> digits, NumberStyles style, int start)
    {
        var isUnsigned = Current is 'u' or 'U';
        if (isUnsigned) _position++;
        if (!ulong.TryParse(digits, style, CultureInfo.InvariantCulture, out var number))
        {
            return ErrorToken($"invalid number '{text[start.._position]}': use one below 2^63", start);
        }

        return new(TokenKind.Literal, "", isUnsigned ? number : (object)(Int128)number, start);
    }

    // Returns the length of a string literal's prefix (r for raw, b for bytes), or null if no string starts here.
    private int? PrefixLength()
    {
        var length = 0;
        while (length < 2 && At(length) is 'r' or 'R' or 'b' or 'B') length++;
        return At(length) is '"' or '\'' ? length : null;
    }

    private Token ReadString(int prefixLength)
    {
        var start = _position;
        var prefix = text.AsSpan(start, prefixLength);
        var isRaw = prefix.ContainsAny('r', 'R');
        var isBytes = prefix.ContainsAny('b', 'B');
        _position += prefixLength;
        var quote = Current;
        var isLong = At(1) == quote && At(2) == quote;
        var end = new string(quote, isLong ? 3 : 1);
        _position += end.Length;
        var value = new StringBuilder();
        var bytes = new List<byte>();
        while (string.CompareOrdinal(text, _position, end, 0, end.Length) != 0)
        {
            if (_position == text.Length || (!isLong && Current is '\n' or '\r'))
            {
                return ErrorToken($"unterminated string: add {end}", start);
            }

            if (Current != '\\' || isRaw)
            {
                value.Append(Current);
                _position++;
                continue;
            }

            var escape = _position;
            if (ReadEscape() is not { } code)
            {
                return ErrorToken(
                    $"unknown escape '\\{(escape + 1 < text.Length ? text[escape + 1] : ' ')}' in a string:"
                    + " write a backslash as \\\\", escape);
            }

            // In a bytes literal, \xff is one byte rather than a code point.
            if (!isBytes || text[escape + 1] is 'u' or 'U') value.Append(char.ConvertFromUtf32(code));
            else
            {
                bytes.AddRange(Encoding.UTF8.GetBytes(value.ToString()));
                value.Clear();
                bytes.Add((byte)code);
            }
        }

        _position += end.Length;
        if (!isBytes) return new(TokenKind.Literal, "", value.ToString(), start);
        bytes.AddRange(Encoding.UTF8.GetBytes(value.ToString()));
        return new(TokenKind.Literal, "", bytes.ToArray(), start);
    }

    // Returns the code point of an escape sequence, or null if it is invalid.
    private int? ReadEscape()
    {
        var letter = At(1);
        _position += 2;
        var plain = "abfnrtv\\'\"`?".IndexOf(letter);
        if (letter != '\0' && plain >= 0) return "\a\b\f\n\r\t\v\\'\"`?"[plain];
        if (letter is >= '0' and <= '3')
        {
            _position--;
            return ReadCode(3, 8);
        }

        return letter switch
        {
            'x' or 'X' => ReadCode(2, 16),
            'u' => ReadCode(4, 16),
            'U' => ReadCode(8, 16),
            _ => null,
        };
    }

    private int? ReadCode(int digitCount, int radix)
    {
        long code = 0;
        for (var i = 0; i < digitCount; i++)
        {
            if (!char.IsAsciiHexDigit(Current)) return null;
            var digit = Convert.ToInt32(Current.ToString(), 16);
            if (digit >= radix) return null;
            code = (code * radix) + digit;
            _position++;
        }

        return Rune.IsValid((int)Math.Min(code, int.MaxValue)) ? (int)code : null;
    }
}
