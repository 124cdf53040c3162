using System.Collections.Immutable;

namespace ControlPlane.Api.Expressions;

/// <summary>A recursive descent parser for CEL. Use one instance per expression.</summary>
internal sealed class Parser
{
    /// <summary>The maximum length of an expression, in characters.</summary>
    public const int LengthMax = 16_384;

    // Compilation and evaluation recurse on the syntax tree. Real rules reach a depth of about 20.
    private const int DepthMax = 150;

    private static readonly string[][] Operators =
        [["||"], ["&&"], ["==", "!=", "<", "<=", ">", ">=", "in"], ["+", "-"], ["*", "/", "%"]];

    private static readonly string[] Reserved =
    [
        "as", "break", "const", "continue", "else", "for", "function", "if", "import", "in", "let", "loop", "namespace",
        "package", "return", "var", "void", "while",
    ];

    private readonly Lexer _lexer;
    private Token _token;
    private int _depth;
    private CelCompileError? _error;

    private Parser(string text)
    {
        _lexer = new(text);
        Advance();
    }

    /// <returns>Null on a syntax error, which is returned in <paramref name="fault"/>.</returns>
    public static Syntax? Parse(string text, out CelCompileError? fault)
    {
        if (text.Length > LengthMax)
        {
            fault = new(0, $"the expression has {text.Length} characters: use at most {LengthMax}, or several rules");
            return null;
        }

        var parser = new Parser(text);
        var syntax = parser.ParseExpression();
        if (syntax is not null && parser._token.Kind != TokenKind.End) syntax = parser.Unexpected("an operator");
        fault = parser._error;
        return fault is null ? syntax : null;
    }

    private void Advance()
    {
        _token = _lexer.Next();
        if (_token.Kind == TokenKind.Error) _error ??= new(_token.Position, _token.Text);
    }

    private bool TryConsume(string sign)
    {
        if (!_token.Is(sign)) return false;
        Advance();
        return true;
    }

    private Syntax? Unexpected(string wanted)
    {
        var found = _token.Kind switch
        {
            TokenKind.Literal => "a literal",
            TokenKind.End => "end of input",
            _ => $"'{_token.Text}'",
        };
        _error ??= new(_token.Position, $"Syntax error: expected {wanted} but found {found}");
        return null;
    }

    private Syntax? Bounded(Syntax? syntax)
    {
        if (syntax is null || syntax.Depth <= DepthMax) return syntax;
        _error ??= new(syntax.Position, TooDeep);
        return null;
    }

    private static string TooDeep => $"the expression is nested more than {DepthMax} deep: use several rules";

    private Syntax? ParseExpression()
    {
        if (++_depth > DepthMax)
        {
            _error ??= new(_token.Position, TooDeep);
            return null;
        }

        var position = _token.Position;
        var condition = ParseBinary(0);
        if (condition is not null && TryConsume("?"))
        {
            var yes = ParseBinary(0);
            Syntax? no = null;
            if (yes is not null && !TryConsume(":")) yes = Unexpected("':'");
            if (yes is not null) no = ParseExpression();
            condition = no is null ? null : Bounded(new CallSyntax(position, null, "_?_:_", [condition, yes!, no]));
        }

        _depth--;
        return condition;
    }

    private Syntax? ParseBinary(int level)
    {
        if (level == Operators.Length) return ParseUnary();
        var left = ParseBinary(level + 1);
        while (left is not null && IsOperator(level))
        {
            var name = _token.Text;
            var position = _token.Position;
            var parts = new List<Syntax> { left };
            do
            {
                Advance();
                if (ParseBinary(level + 1) is not { } right) return null;
                parts.Add(right);
            }
            // Flatten "a && b && c" into one node, so that long chains do not count as deep nesting.
            while (level < 2 && IsOperator(level));

            left = Bounded(new CallSyntax(position, null, name == "in" ? "@in" : $"_{name}_", [.. parts]));
        }

        return left;
    }

    private bool IsOperator(int level) =>
        (_token.Kind == TokenKind.Operator || _token is { Kind: TokenKind.Name, Text: "in" })
        && Operators[level].Contains(_token.Text);

    private Syntax? ParseUnary()
    {
        var signs = new Stack<Token>();
        while (_token.Is("!") || _token.Is("-"))
        {
            signs.Push(_token);
            Advance();
        }

        // long.MinValue has no positive counterpart, so fold the sign into the literal.
        if (signs.TryPeek(out var last) && last.Text == "-" && _token.Value is Int128 or double)
        {
            _token = _token with { Value = _token.Value is Int128 whole ? -whole : -(double)_token.Value! };
            signs.Pop();
        }

        var value = ParseMember();
        while (value is not null && signs.TryPop(out var sign))
        {
            value = Bounded(new CallSyntax(sign.Position, null, sign.Text + "_", [value]));
        }

        return value;
    }

    private Syntax? ParseMember()
    {
        var value = ParsePrimary();
        while (value is not null)
        {
            var position = _token.Position;
            if (TryConsume("."))
            {
                var isOptional = TryConsume("?");
                if (_token.Kind != TokenKind.Name) return Unexpected("a field name");
                var name = _token.Text;
                Advance();
                if (!isOptional && TryConsume("("))
                {
                    value = ParseList(")", out _) is { } arguments
                        ? new CallSyntax(position, value, name, arguments)
                        : null;
                }
                else value = new FieldSyntax(position, value, name, isOptional);
            }
            else if (TryConsume("["))
            {
                var name = TryConsume("?") ? "_[?_]" : "_[_]";
                var key = ParseExpression();
                if (key is not null && !TryConsume("]")) key = Unexpected("']'");
                value = key is null ? null : new CallSyntax(position, null, name, [value, key]);
            }
            else break;

            value = Bounded(value);
        }

        return value;
    }

    private Syntax? ParsePrimary()
    {
        var token = _token;
        var position = _token.Position;
        if (token.Kind == TokenKind.Literal)
        {
            Advance();
            if (token.Value is not Int128 whole) return new LiteralSyntax(position, token.Value);
            if (whole >= long.MinValue && whole <= long.MaxValue) return new LiteralSyntax(position, (long)whole);
            _error ??= new(position, $"invalid int literal {whole}: use one from -2^63 to 2^63 - 1");
            return null;
        }

        if (TryConsume("("))
        {
            var inner = ParseExpression();
            return inner is null || TryConsume(")") ? inner : Unexpected("')'");
        }

        if (TryConsume("["))
        {
            return ParseList("]", out var optional) is { } items
                ? Bounded(new ListSyntax(position, items, optional))
                : null;
        }

        if (TryConsume("{")) return ParseMap(position);
        // A leading dot selects the root scope, which is the only scope here.
        TryConsume(".");
        if (_token.Kind != TokenKind.Name || Reserved.Contains(_token.Text)) return Unexpected("a value");
        var name = _token.Text;
        Advance();
        if (name is "true" or "false") return new LiteralSyntax(position, name == "true");
        if (name == "null") return new LiteralSyntax(position, null);
        if (!TryConsume("(")) return new NameSyntax(position, name);
        return ParseList(")", out _) is { } arguments
            ? Bounded(new CallSyntax(position, null, name, arguments))
            : null;
    }

    private ImmutableArray<Syntax>? ParseList(string end, out ImmutableHashSet<int> optional)
    {
        var items = ImmutableArray.CreateBuilder<Syntax>();
        var marked = new HashSet<int>();
        optional = [];
        while (!TryConsume(end))
        {
            if (items.Count > 0 && !TryConsume(","))
            {
                Unexpected($"',' or '{end}'");
                return null;
            }

            if (items.Count > 0 && end == "]" && TryConsume(end)) break;
            if (end == "]" && TryConsume("?")) marked.Add(items.Count);
            if (ParseExpression() is not { } item) return null;
            items.Add(item);
        }

        optional = [.. marked];
        return items.ToImmutable();
    }

    private Syntax? ParseMap(int position)
    {
        var parts = ImmutableArray.CreateBuilder<Syntax>();
        var marked = new HashSet<int>();
        while (!TryConsume("}"))
        {
            if (parts.Count > 0 && !TryConsume(",")) return Unexpected("',' or '}'");
            if (parts.Count > 0 && TryConsume("}")) break;
            if (TryConsume("?")) marked.Add(parts.Count / 2);
            if (ParseExpression() is not { } key) return null;
            if (!TryConsume(":")) return Unexpected("':'");
            if (ParseExpression() is not { } value) return null;
            parts.Add(key);
            parts.Add(value);
        }

        return Bounded(new MapSyntax(position, parts.ToImmutable(), [.. marked]));
    }
}
