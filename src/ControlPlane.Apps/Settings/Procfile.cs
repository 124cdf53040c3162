using System.Text.RegularExpressions;

namespace ControlPlane.Apps.Settings;

/// <summary>Reads Heroku's Procfile format: one <c>NAME: COMMAND</c> per line.</summary>
internal static partial class Procfile
{
    public const string Web = "web", Release = "release";

    /// <summary>Returns the shell commands by process name. Names become DNS labels: <c>My_Job</c> is <c>my-job</c>.
    /// </summary>
    /// <exception cref="UserException">A line is invalid. The message names it.</exception>
    public static SortedDictionary<string, string> Read(string path)
    {
        var processes = new SortedDictionary<string, string>(StringComparer.Ordinal);
        foreach (var (place, line) in LineFile.Read(path))
        {
            if (line.Split(':', 2, StringSplitOptions.TrimEntries) is not [var given, { Length: > 0 } command]
                || !Name().IsMatch(given))
            {
                throw new UserException($"{place}: \"{Excerpt.Of(line, 60)}\" is not NAME: "
                    + "COMMAND with a name of up to 30 letters, digits, - and _, such as \"web: python3 app.py\"");
            }

            var name = given.ToLowerInvariant().Replace('_', '-');
            if (!processes.TryAdd(name, command))
            {
                throw new UserException($"{place}: the process \"{name}\" is defined twice; remove or rename one");
            }
        }

        return processes;
    }

    [GeneratedRegex(@"^[A-Za-z0-9]([A-Za-z0-9_-]{0,28}[A-Za-z0-9])?\z")]
    private static partial Regex Name();
}
