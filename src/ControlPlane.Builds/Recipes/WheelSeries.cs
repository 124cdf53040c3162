using System.Text.RegularExpressions;

namespace ControlPlane.Builds.Recipes;

/// <summary>The newest Python series for which PyPI has wheels of a project's pinned packages.</summary>
/// <param name="Reason">Names the requirement or the file that decides.</param>
internal sealed partial record WheelSeries(Version Series, string Reason)
{
    private const int OldestMinor = 7;

    // Its last release has no wheel for Python 3.13, and no source archive.
    private const string Discontinued = "torchtext";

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

        // 2.5 has a wheel for Python 3.13, but its torchvision has none.
        ["torch"] = "1.4 1.7.1 1.11 2.0 2.2 2.6",
    };

    /// <summary>Returns null if the default series will do.</summary>
    public static WheelSeries? Of(Project project)
    {
        string[] files = ["requirements.txt", "setup.py", "pyproject.toml"];
        var lines = files.SelectMany(file => project.Read(file).Split('\n')).Select(line => line.Split('#')[0]);

        // A pin with a marker may be for another Python.
        var general = lines.Where(line => !line.Contains("python_version")).ToList();
        var pins = general.SelectMany(line => Pinned().Matches(line));
        if (pins.Select(Of).OfType<WheelSeries>().MinBy(one => one.Series) is not { } newest)
        {
            var isLimited = general.Exists(line => line.Trim() == Discontinued);
            return isLimited ? new(new Version(3, 12), $"the last with wheels of {Discontinued}") : null;
        }

        // The table has few packages. The others of such an old list have wheels for the Python of its authors.
        return NamedInReadme(project) is { } named && named.Series < newest.Series ? named : newest;
    }

    private static WheelSeries? NamedInReadme(Project project)
    {
        const string file = "README.md";
        var minors = ExactPython().Matches(project.Read(file)).Select(match => match.Groups["minor"].Value).Distinct();
        return minors.ToList() is [var minor] ? new(Version.Parse($"3.{minor}"), $"which {file} names") : null;
    }

    private static WheelSeries? Of(Match pin)
    {
        var name = pin.Groups["name"].Value.Replace('_', '-');
        if (FirstReleases.GetValueOrDefault(name)?.Split(' ') is not { } releases) return null;
        var version = RuntimeVersion.Parse(pin.Groups["version"].Value.Replace("*", "999"));
        var count = releases.Count(release => RuntimeVersion.Parse(release) <= version);
        if (count == releases.Length) return null;
        return new(new Version(3, OldestMinor + count), $"the last with wheels of {pin.Value}");
    }

    [GeneratedRegex(@"(?<![\w-])(?<name>[\w-]{1,20}) *== *(?<version>[0-9]{1,4}(\.([0-9]{1,4}|\*)){1,2})")]
    private static partial Regex Pinned();

    // As in "Install Python 3.8." and "conda create python=3.8", but not "Install Python 3.8+" or "3.8 or later".
    [GeneratedRegex(@"(?i)(install python |python==?)3\.(?<minor>[7-9]|1[0-2])(?>(\.[0-9]+)?)(?![0-9+]| or| and)")]
    private static partial Regex ExactPython();
}
