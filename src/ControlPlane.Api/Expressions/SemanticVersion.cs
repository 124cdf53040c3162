using System.Globalization;
using System.Text.RegularExpressions;

namespace ControlPlane.Api.Expressions;

/// <summary>A semantic version such as <c>1.2.3-rc.1</c>. Build metadata is ignored.</summary>
/// <param name="Stage">The pre-release part, such as <c>rc.1</c>, or "" for a release.</param>
internal sealed partial record SemanticVersion(long Major, long Minor, long Patch, string Stage)
    : IComparable<SemanticVersion>
{
    /// <param name="isLoose">Whether to normalize forms such as <c>v1.02</c> to 1.2.0.</param>
    /// <returns>Null if the string is not a valid version.</returns>
    public static SemanticVersion? TryParse(string text, bool isLoose = false)
    {
        var match = (isLoose ? Loose() : Strict()).Match(text);
        if (!match.Success) return null;
        var numbers = new long[3];
        for (var i = 0; i < numbers.Length; i++)
        {
            var digits = match.Groups[i + 1].ValueSpan;
            if (digits.Length > 0
                && !long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out numbers[i]))
            {
                return null;
            }
        }

        return new(numbers[0], numbers[1], numbers[2], match.Groups["stage"].Value);
    }

    public int CompareTo(SemanticVersion? other)
    {
        if (other is null) return 1;
        var order = (Major, Minor, Patch).CompareTo((other.Major, other.Minor, other.Patch));
        if (order != 0 || Stage == other.Stage) return Math.Sign(order);
        if (Stage.Length == 0 || other.Stage.Length == 0) return Stage.Length == 0 ? 1 : -1;
        var mine = Stage.Split('.');
        var theirs = other.Stage.Split('.');
        for (var i = 0; i < Math.Min(mine.Length, theirs.Length); i++)
        {
            if (mine[i] != theirs[i]) return Math.Sign(Compare(mine[i], theirs[i]));
        }

        return mine.Length.CompareTo(theirs.Length);
    }

    // Numeric identifiers sort first, by value. They have no leading zeros, so the longer one is larger.
    private static int Compare(string one, string other) => (IsNumber(one), IsNumber(other)) switch
    {
        (true, true) when one.Length != other.Length => one.Length.CompareTo(other.Length),
        (true, false) => -1,
        (false, true) => 1,
        _ => string.CompareOrdinal(one, other),
    };

    private static bool IsNumber(string text) => !text.AsSpan().ContainsAnyExceptInRange('0', '9');

    private const string Ending = @"(?:-(?<stage>(?:0|[1-9][0-9]*|[0-9]*[A-Za-z-][0-9A-Za-z-]*)"
        + @"(?:\.(?:0|[1-9][0-9]*|[0-9]*[A-Za-z-][0-9A-Za-z-]*))*))?(?:\+[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*)?$";

    [GeneratedRegex(@"^(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)\.(0|[1-9][0-9]*)" + Ending)]
    private static partial Regex Strict();

    [GeneratedRegex(@"^v?([0-9]+)(?:\.([0-9]+))?(?:\.([0-9]+))?" + Ending)]
    private static partial Regex Loose();
}
