using ControlPlane.Api.Expressions;

namespace ControlPlane.Tests.Api.Expressions;

/// <summary>Each line of language.txt has an expression and its expected value or error.</summary>
public sealed class LanguageTests
{
    private static readonly string[] Marks = [" =>", " !! ", " ?? "];

    [Fact]
    public void Every_expression_has_the_value_in_the_table()
    {
        var lines = File.ReadAllLines(Path.Combine(AppContext.BaseDirectory, "Api/Expressions/language.txt"))
            .Where(line => line.Length > 0 && line[0] != '#').ToList();
        Assert.True(lines.Count > 200);
        Assert.Equal("", string.Join('\n', lines.Select(MismatchIn).Where(wrong => wrong is not null)));
    }

    [Theory]
    [InlineData("(", ")", "1", 20_000)]
    [InlineData("(", ")", "1", 5_000)]
    [InlineData("!", "", "true", 10_000)]
    [InlineData("[", "]", "1", 5_000)]
    [InlineData("true ? 1 : ", "", "1", 1_400)]
    [InlineData("", " + 1", "1", 4_000)]
    [InlineData("", ".a", "a", 5_000)]
    [InlineData("[1].map(x, ", ")", "x", 1_000)]
    public void A_huge_expression_is_rejected_without_a_stack_overflow(
        string before, string after, string middle, int count)
    {
        var text = string.Concat(Enumerable.Repeat(before, count)) + middle
            + string.Concat(Enumerable.Repeat(after, count));
        Assert.Null(Expression.Compile(text, [], out var fault));
        Assert.Contains("use ", fault!.Text);
    }

    [Fact]
    public void A_long_chain_of_conditions_is_not_deep()
    {
        var text = string.Join(" && ", Enumerable.Repeat("true", 1_000));
        Assert.Equal(true, Expression.Compile(text, [], out _)!.Run(new(100_000)));
    }

    [Theory]
    [InlineData("L.all(a, L.all(b, L.all(c, L.all(d, a + b + c + d >= 0))))")]
    [InlineData("L.map(a, L.map(b, L.map(c, L)))  == []")]
    [InlineData("L.all(a, 'x'.matches('(a|b)*' + string(a)) || true)")]
    [InlineData("L.map(a, L.map(b, L)) == L.map(a, L.map(b, L))")]
    [InlineData("'%s'.format([L.map(a, L.map(b, L))]) == ''")]
    public void No_expression_runs_for_long(string text)
    {
        var numbers = ListValue.Of([.. Enumerable.Range(0, 1_000).Select(number => (object?)(long)number)]);
        var expression = Expression.Compile(text, [("L", CelType.List(CelType.Int))], out var fault);
        Assert.Null(fault);
        Assert.Same(CelError.CostLimitExceeded, expression!.Run(new(1_000_000), numbers));
    }

    [Fact]
    public void A_string_does_not_grow_without_bound()
    {
        var text = new string('a', 100_000);
        var expression = Expression.Compile("T.replace('a', T) == ''", [("T", CelType.String)], out _);
        Assert.Contains("longer than", Assert.IsType<CelError>(expression!.Run(new(1_000_000), text)).Text);
    }

    [Fact]
    public void A_compile_error_has_a_line_and_column()
    {
        const string Text = "1 < 2\n  && self.prot > 0";
        var type = CelType.Object([new("port", CelType.Int)]);
        Expression.Compile(Text, [("self", type)], out var fault);
        Assert.Equal("2:10: undefined field 'prot': did you mean 'port'?", fault!.Locate(Text));
    }

    private static string? MismatchIn(string line)
    {
        var mark = Marks.First(line.Contains);
        var at = line.LastIndexOf(mark, StringComparison.Ordinal);
        var text = line[..at];
        var wanted = line[(at + mark.Length)..].Trim();
        var found = Expression.Compile(text, [], out var fault) is { } expression
            ? expression.Run(new(1_000_000))
            : fault;
        var isRight = (mark, found) switch
        {
            (" =>", not (CelError or CelCompileError)) => Display(found) == wanted,
            (" !! ", CelError problem) => problem.Text.Contains(wanted),
            (" ?? ", CelCompileError mistake) => mistake.Text.Contains(wanted),
            _ => false,
        };
        return isRight ? null : $"{line}   found: {(found is CelError or CelCompileError ? found : Display(found))}";
    }

    private static string Display(object? value) => value switch
    {
        ListValue list => $"[{string.Join(", ", list.Items().Select(Display))}]",
        MapValue map => "{" + string.Join(", ", map.Keys.Select(key =>
            $"{Display(key)}: {Display(map.TryGet(key, out var member) ? member : null)}").Order()) + "}",
        _ => (string)CelFormatter.Show(value),
    };
}
