using System.Globalization;
using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>The runtime version that a project asks for, as the tag of an official image.</summary>
/// <param name="Tag">Such as <c>3.12</c>, or null if the newest version will do.</param>
/// <param name="File">Where it was found, or null.</param>
internal sealed partial record RuntimeVersion(string? Tag, string? File)
{
    /// <summary>Matches the first line of a file such as <c>.nvmrc</c>.</summary>
    public const string FirstLine = @"^[ \t]*([^#\s][^#\r\n]*)";

    /// <summary>The lowest version that the range allows, or null.</summary>
    public Version? Minimum { get; init; }

    /// <summary>Describes a source that takes precedence, but names no version of an official image.</summary>
    public string? Problem { get; init; }

    /// <summary>Returns the first of the sources that has a valid version or range.</summary>
    /// <param name="seriesLength">The numbers that name a release series: 1 for Node.js 22, 2 for Python 3.12.</param>
    public static RuntimeVersion Of(int seriesLength, params (string File, string? Range)[] sources)
    {
        string? problem = null;
        foreach (var (file, text) in sources)
        {
            // These aliases depend on the developer's host, and must not hide the version in a later source.
            if (text is null or "system" or "lts" or "latest" or "node" or "stable") continue;
            var range = Decoration().Replace(text, "");
            if (TryResolve(range, seriesLength, out var tag))
            {
                var minimum = Parse(LowerBound().Match(range.Split("||")[^1]).Groups[1].Value);
                return new(tag, file) { Minimum = minimum, Problem = problem };
            }

            problem ??= $"{file} asks for \"{Excerpt.Of(text, 60)}\", which is no version of the official image";
        }

        return new(null, null) { Problem = problem };
    }

    /// <summary>Reads the numbers at the start of a version such as <c>3.14.0rc1</c>, or returns null.</summary>
    public static Version? Parse(string? text)
    {
        var numbers = $"{Bound().Match(text ?? "").Groups["numbers"].Value}.0.0".Split('.').Take(3);
        return Version.TryParse(string.Join('.', numbers), out var version) ? version : null;
    }

    /// <summary>Returns a tool's entry in the file of asdf and mise.</summary>
    public static (string File, string? Range) ToolVersion(Project project, string tool) =>
        (".tool-versions", project.Find(".tool-versions", $@"^(?:{tool})[ \t]+(\S+)"));

    // Chooses the newest version of a range in the syntax of npm, PEP 440 or RubyGems.
    private static bool TryResolve(string range, int seriesLength, out string? tag)
    {
        tag = null;
        var newest = range.Split("||")[^1].Split(" - ")[^1].Trim();
        if (newest is "" or "*" or "x" or "lts/*") return true;
        if (NodeCodeName().Match(newest) is { Success: true } name)
        {
            tag = name.Groups[1].Value.ToLowerInvariant();
            return true;
        }

        if (!Range().IsMatch(newest)) return false;
        foreach (Match bound in Bound().Matches(newest))
        {
            var numbers = bound.Groups["numbers"].Value.Split('.')
                .Select(number => int.Parse(number, CultureInfo.InvariantCulture)).ToArray();
            var allowed = bound.Groups["operator"].Value switch
            {
                "" or "=" or "==" or "<=" => numbers,
                "^" => numbers[..1],
                "~" => numbers.Take(2),
                "~=" or "~>" => numbers.SkipLast(1),
                "<" => SeriesBelow(numbers, seriesLength),
                _ => [],
            };
            if (allowed.Any()) tag = string.Join('.', allowed);
        }

        return true;
    }

    // "<4" leaves all of Python 3, and "<3.12.4" the series 3.11.
    private static int[] SeriesBelow(int[] limit, int seriesLength)
    {
        var series = limit.Take(seriesLength).Reverse().SkipWhile(number => number == 0).Reverse().ToArray();
        if (series.Length > 0) series[^1]--;
        return series;
    }

    // Ruby's patch level, RVM's gemset, pyenv's virtualenv, and uv's name for the usual Python.
    [GeneratedRegex(@"(?<=[0-9])(-?p[0-9]+)?(@.*|/envs/.*)?\z|^cpython[-@]?")]
    private static partial Regex Decoration();

    [GeneratedRegex(@"(?:>=?|\^|~=) *v?([0-9.]+)")]
    private static partial Regex LowerBound();

    [GeneratedRegex(@"^lts/([A-Za-z]+)\z")]
    private static partial Regex NodeCodeName();

    [GeneratedRegex(@"^(python-|ruby-)?(?>[<>=~^!]* *v?[0-9]{1,4}(\.([0-9]{1,4}|[xX*]))*([, ]+|\z))+\z")]
    private static partial Regex Range();

    [GeneratedRegex(@"(?<operator>[<>=~^!]*) *v?(?<numbers>[0-9]+(\.[0-9]+)*)")]
    private static partial Regex Bound();
}
