using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Sources;

/// <summary>
/// A <c>.dockerignore</c> file. Patterns are globs relative to the root, <c>**</c> spans directories, <c>!</c> makes an
/// exception, and the last pattern that matches a path or one of its parents decides.
/// </summary>
internal sealed partial class DockerIgnore
{
    private readonly List<(bool IsException, string Glob, Regex Matcher)> _patterns = [];

    /// <exception cref="UserException">A pattern is invalid. The message names it.</exception>
    public DockerIgnore(IEnumerable<(string Place, string Text)> lines)
    {
        foreach (var (place, line) in lines)
        {
            try
            {
                var isException = line[0] == '!';
                var glob = SlashPath.Normalize(isException ? line[1..].TrimStart() : line);

                // The linear-time engine is slow to construct, so use it only where backtracking could explode.
                var engine = glob.Count('*') > 4 ? RegexOptions.NonBacktracking : RegexOptions.None;
                var matcher = new Regex(
                    $@"^{Token().Replace(glob, Translate)}(/|\z)", engine | RegexOptions.Singleline);
                _patterns.Add((isException, glob, matcher));
            }
            catch (Exception invalid) when (invalid is ArgumentException or NotSupportedException)
            {
                throw new UserException($"{place}: \"{Excerpt.Of(line, 60)}\" is not a valid "
                    + @"pattern; separate directories with /, and write \[ for a literal bracket");
            }
        }
    }

    /// <param name="path">Relative to the root, without a trailing slash.</param>
    public bool Excludes(string path) =>
        _patterns.FindLastIndex(pattern => pattern.Matcher.IsMatch(path)) is >= 0 and var last
        && !_patterns[last].IsException;

    /// <summary>Returns false if no exception can match inside a directory, which then need not be read.</summary>
    public bool MayHaveExceptionsIn(string directory) => _patterns.Exists(pattern =>
        pattern.IsException && (pattern.Glob.Contains('/') || pattern.Glob.Contains("**"))
        && pattern.Glob.Split('*', '?', '[', '\\')[0].Zip($"{directory}/").All(pair => pair.First == pair.Second));

    private static string Translate(Match token) => token.Value switch
    {
        // As in Docker, "**.log" matches that suffix at any depth.
        "**" when token.Index == 0 || !token.NextMatch().Success => ".*",
        "**" or "**/" => "(.*/)?",
        "*" => "[^/]*",
        "?" => "[^/]",
        "[" or @"\" => throw new ArgumentException("incomplete bracket or escape"),
        ['[', ..] set => set,
        var literal => Regex.Escape(literal[^1..]),
    };

    [GeneratedRegex(@"\*\*/?|\[(\\.|[^\]\\])+\]|\\.|.")]
    private static partial Regex Token();
}
