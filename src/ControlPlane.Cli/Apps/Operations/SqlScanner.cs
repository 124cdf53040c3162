using System.Text;

namespace ControlPlane.Cli.Apps.Operations;

/// <summary>A statement of a script, or a command of psql.</summary>
/// <param name="Text">In Latin-1, which preserves any bytes. Only the start of a long one.</param>
/// <param name="End">The offset after its last byte.</param>
internal sealed record SqlStatement(string Text, long Start, long End);

/// <summary>Splits a script as psql does, in constant memory. Skips comments and the rows of COPY.</summary>
internal sealed class SqlScanner(Stream script)
{
    private const int TextLengthMax = 1 << 16;

    private readonly StringBuilder _text = new();
    private int _next = script.ReadByte();
    private long _offset;

    public IEnumerable<SqlStatement> Statements()
    {
        while (_next >= 0)
        {
            _text.Clear();
            var start = _offset;
            var first = Read();
            if (first <= ' ' || TrySkipComment(first)) continue;
            if (first == '\\') SkipLine();
            else SkipStatement(first);
            var text = _text.ToString();
            yield return new(text, start, _offset);
            if (text.StartsWith("COPY ", StringComparison.Ordinal)
                && text.EndsWith(" FROM stdin;", StringComparison.Ordinal)) SkipRows();
        }
    }

    private static bool IsWordPart(int value) => value is '_' or >= 0x80 || char.IsAsciiLetterOrDigit((char)value);

    private int Read()
    {
        var value = _next;
        if (value < 0) return value;
        _next = script.ReadByte();
        _offset++;
        if (_text.Length < TextLengthMax) _text.Append((char)value);
        return value;
    }

    private void SkipStatement(int first)
    {
        for (var value = first; value is >= 0 and not ';'; value = Read())
        {
            if (value is '\'' or '"') SkipQuoted(value, hasEscapes: false);
            else if (value is 'E' or 'e' && _next == '\'') SkipQuoted(Read(), hasEscapes: true);
            else if (value == '$') SkipDollarQuoted();
            else if (IsWordPart(value)) SkipWord();
            else TrySkipComment(value);
        }
    }

    private void SkipWord()
    {
        while (IsWordPart(_next) || _next == '$') Read();
    }

    private void SkipQuoted(int quote, bool hasEscapes)
    {
        while (Read() is >= 0 and var value)
        {
            if (value == quote && _next != quote) return;
            if (value == quote || (hasEscapes && value == '\\')) Read();
        }
    }

    private void SkipDollarQuoted()
    {
        var name = new StringBuilder();
        while (IsWordPart(_next) && name.Length < TextLengthMax) name.Append((char)Read());

        // Otherwise it is a parameter, such as $1.
        if (_next != '$') return;
        Read();
        var tag = $"${name}$";
        var matched = 0;
        while (matched < tag.Length && Read() is >= 0 and var value)
        {
            if (value == tag[matched]) matched++;
            else matched = value == '$' ? 1 : 0;
        }
    }

    private bool TrySkipComment(int first)
    {
        if (first == '-' && _next == '-')
        {
            SkipLine();
            return true;
        }

        if (first != '/' || _next != '*') return false;
        Read();
        var depth = 1;
        while (depth > 0 && Read() is >= 0 and var value)
        {
            if ((value, _next) is not (('/', '*') or ('*', '/'))) continue;
            depth += Read() == '*' ? 1 : -1;
        }

        return true;
    }

    private void SkipLine()
    {
        while (_next is >= 0 and not '\n') Read();
    }

    private void SkipRows()
    {
        do
        {
            SkipLine();
            Read();
        }
        while (_next >= 0 && !(_next == '\\' && Read() >= 0 && _next == '.'));
        SkipLine();
    }
}
