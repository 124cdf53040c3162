using System.Text.RegularExpressions;

namespace ControlPlane.Apps.Recipes;

/// <summary>The newest Python series for which PyPI has wheels of a project's pinned packages.</summary>
/// <param name="Pin">The requirement that decides.</param>
internal sealed partial record WheelSeries(Version Series, string Pin)
{
    private const int OldestMinor = 7;

    // The first release with wheels for Python 3.8, 3.9, and so on up to 3.13, which is the default.
    private static readonly Dictionary<string, string> FirstReleases = new(StringComparer.OrdinalIgnoreCase)
    {
        ["matplotlib"] = "3.1.2 3.3.3 3.5 3.6 3.7.3 3.9.2",
        ["numpy"] = "1.17.3 1.19.3 1.21.2 1.23.2 1.26 2.1",
        ["pandas"] = "0.25.2 1.1.3 1.3.3 1.5 2.1.1 2.2.3",
        ["pillow"] = "6.2.1 8.0 8.3.2 9.2 10.0 10.4",
        ["scikit-learn"] = "0.22 0.24 1.0.1 1.1.3 1.3.1 1.5.2",
        ["scipy"] = "1.3.2 1.5.4 1.7.2 1.9.2 1.11.2 1.14.1",
        ["tensorflow"] = "2.2 2.5 2.8 2.12 2.16 2.20",
        ["tokenizers"] = "0.5 0.9.4 0.11.5 0.13.2 0.14.1 0.20.2",
        ["torch"] = "1.4 1.8 1.11 2.0 2.2 2.5",
    };

    /// <summary>Returns null if the default series will do.</summary>
    public static WheelSeries? Of(Project project)
    {
        string[] files = ["requirements.txt", "setup.py", "pyproject.toml"];
        var lines = files.SelectMany(file => project.Read(file).Split('\n')).Select(line => line.Split('#')[0]);

        // A pin with a marker may be for another Python.
        var pins = lines.Where(line => !line.Contains("python_version")).SelectMany(line => Pinned().Matches(line));
        return pins.Select(Of).OfType<WheelSeries>().MinBy(one => one.Series);
    }

    private static WheelSeries? Of(Match pin)
    {
        var name = pin.Groups["name"].Value.Replace('_', '-');
        if (FirstReleases.GetValueOrDefault(name)?.Split(' ') is not { } releases) return null;
        var version = RuntimeVersion.Parse(pin.Groups["version"].Value.Replace("*", "999"));
        var count = releases.Count(release => RuntimeVersion.Parse(release) <= version);
        return count == releases.Length ? null : new(new Version(3, OldestMinor + count), pin.Value);
    }

    [GeneratedRegex(@"(?<![\w-])(?<name>[\w-]{1,20}) *== *(?<version>[0-9]{1,4}(\.([0-9]{1,4}|\*)){1,2})")]
    private static partial Regex Pinned();
}
