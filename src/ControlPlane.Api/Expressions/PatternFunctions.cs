using ControlPlane.Api.Documents;
using ControlPlane.Api.Patterns;

namespace ControlPlane.Api.Expressions;

/// <summary>Regular expression functions.</summary>
internal static class PatternFunctions
{
    /// <summary>The maximum length of a pattern, in characters.</summary>
    public const int LengthMax = 2_000;

    // The approximate cost of parsing a pattern at run time.
    private const int ParseStepCount = 2_000;

    public static IEnumerable<Function> All =>
    [
        With("(string).matches(string) -> bool", (text, pattern, _, budget) => pattern.IsMatch(text, budget)),
        With("matches(string, string) -> bool", (text, pattern, _, budget) => pattern.IsMatch(text, budget)),
        With("(string).find(string) -> string",
            (text, pattern, _, budget) => pattern.Matches(text, budget).FirstOrDefault("")),
        With("(string).findAll(string) -> list(string)",
            (text, pattern, _, budget) => FindAll(text, pattern, -1, budget)),
        With("(string).findAll(string, int) -> list(string)",
            (text, pattern, values, budget) => FindAll(text, pattern, (long)values[2]!, budget)),
    ];

    private static Function With(string signature, Func<string, Pattern, object?[], Budget, object?> body) =>
        Function.Metered(signature, (values, budget) =>
        {
            if (values[0] is not string text) return CelError.NoOverload;
            if (values[1] is Pattern constant) return body(text, constant, values, budget);
            if (!budget.Spend(ParseStepCount)) return CelError.CostLimitExceeded;
            var source = (string)values[1]!;
            var problem = "expression too large";
            if (source.Length > LengthMax || Pattern.Parse(source, out problem) is not { } pattern)
            {
                return new CelError($"error parsing regexp: {problem}");
            }

            return budget.Spend(pattern.Size) ? body(text, pattern, values, budget) : CelError.CostLimitExceeded;
        }).WithPattern(1);

    private static ListValue FindAll(string text, Pattern pattern, long countMax, Budget budget) => ListValue.Of(
        [.. pattern.Matches(text, budget).Take(countMax is < 0 or > int.MaxValue ? int.MaxValue : (int)countMax)]);
}
