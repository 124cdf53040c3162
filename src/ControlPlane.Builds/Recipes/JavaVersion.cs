using System.Globalization;
using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>Chooses the major version of a project's JDK.</summary>
internal static partial class JavaVersion
{
    public const int Default = 21;

    /// <param name="buildFile">The file that has <paramref name="level"/>.</param>
    /// <param name="level">The version that the build compiles for, or null.</param>
    /// <param name="fallback">The newest version that the build tool runs on.</param>
    /// <param name="minimum">The oldest one. It replaces a lower level.</param>
    public static RuntimeVersion Of(Project project, string buildFile, string? level, int fallback, int minimum = 8)
    {
        (string File, string? Text)[] sources =
        [
            ("system.properties", project.Find("system.properties", @"^[ \t]*java\.runtime\.version[ \t=:]+(.*)")),
            (".java-version", project.Find(".java-version", RuntimeVersion.FirstLine)),
            RuntimeVersion.ToolVersion(project, "java"),
        ];
        string? problem = null;
        foreach (var (file, text) in sources)
        {
            if (text is null or "system" or "latest") continue;
            if (MajorOf(text) is { } major) return new($"{major}", file) { Problem = problem };
            problem ??= $"{file} asks for \"{Excerpt.Of(text, 60)}\", which is no version of Java";
        }

        var target = MajorOf(level ?? "");
        return new($"{Math.Max(target ?? fallback, minimum)}", target is null ? null : buildFile) { Problem = problem };
    }

    // Below 17, the images have only the long-term releases.
    private static int? MajorOf(string text)
    {
        if (Major().Match(text) is not { Success: true } match) return null;
        return int.Parse(match.Groups[1].Value, CultureInfo.InvariantCulture) switch
        {
            < 5 => null,
            <= 8 => 8,
            <= 11 => 11,
            <= 17 => 17,
            var major => major,
        };
    }

    // Such as 1.8, 17.0.2, "21" or zulu-21.
    [GeneratedRegex(@"^[""']?(?:[A-Za-z][A-Za-z0-9]*-)*(?:1[._])?([0-9]{1,2})(?![0-9])")]
    private static partial Regex Major();
}
