using System.Text.RegularExpressions;
using ControlPlane.Api.Patterns;

namespace ControlPlane.Tests.Api.Patterns;

public sealed class PatternTests
{
    [Fact]
    public void In_the_syntax_that_both_dialects_share_the_first_match_is_that_of_a_backtracking_engine()
    {
        var random = new Random(1);
        for (var round = 0; round < 1_000; round++)
        {
            var source = Pick(random, "", "^", @"\b") + Expression(random, 3) + Pick(random, "", "", "$");
            var pattern = Pattern.Parse(source, out var problem);
            Assert.True(pattern is not null, $"{source}: {problem}");
            var reference = new Regex(source);
            for (var sample = 0; sample < 8; sample++)
            {
                var text = random.GetString("aab1 ", random.Next(8));
                var expected = reference.Match(text) is { Success: true } match ? match.Value : null;
                var found = pattern.Matches(text, new(9_999)).FirstOrDefault();
                Assert.Equal((source, text, expected), (source, text, found));
                Assert.Equal(expected is not null, pattern.IsMatch(text, new(9_999)));
            }
        }
    }

    [Fact]
    public void Any_text_is_parsed_or_rejected_with_a_reason()
    {
        var random = new Random(2);
        for (var round = 0; round < 3_000; round++)
        {
            var source = random.GetString(@"ab()[]{}\^$*+?|:,-1PpxQE<>i", random.Next(1, 9));
            if (Pattern.Parse(source, out var problem) is { } pattern) pattern.IsMatch("ab1", new(9_999));
            else Assert.NotEmpty(problem);
        }
    }

    [Fact]
    public void Deep_nesting_is_rejected() =>
        Assert.Null(Pattern.Parse(new string('(', 20_000) + new string(')', 20_000), out _));

    [Fact]
    public void Stacked_repetitions_are_rejected() =>
        Assert.Null(Pattern.Parse("a" + string.Concat(Enumerable.Repeat("?(?i)", 15_000)), out _));

    // Never matches the empty string, because engines differ in how they repeat an empty match.
    private static string Expression(Random random, int depth) => random.Next(depth == 0 ? 1 : 4) switch
    {
        0 => Pick(random, "a", "b", ".", "[ab]", "[^a]", @"\d", @"\w"),
        1 => $"(?:{Expression(random, depth - 1)}|{Expression(random, depth - 1)})",
        2 => $"({Expression(random, depth - 1)}){Pick(random, "+", "+?", "{2}", "{1,3}", "{2,}", "{1,2}?")}",
        _ => $"{Expression(random, depth - 1)}({Expression(random, depth - 1)})"
            + Pick(random, "", "*", "*?", "?", "??"),
    };

    private static string Pick(Random random, params string[] choices) => choices[random.Next(choices.Length)];
}
