using System.Globalization;
using System.Numerics;

namespace ControlPlane.Harness;

/// <summary>
/// Parses the command line of a benchmark, the nemesis or the simulator. Read the options and then call
/// <see cref="RejectOthers"/>, so that a misspelled option is not silently ignored.
/// </summary>
internal sealed class Arguments(string[] words)
{
    /// <summary>The exit code for invalid arguments.</summary>
    public const int Rejected = 2;

    private readonly bool[] _isRead = new bool[words.Length];
    private readonly List<string> _usage = [];

    /// <summary>Runs a command, and prints the error if its arguments are invalid.</summary>
    public static async Task<int> RunAsync(Func<Task<int>> command)
    {
        try
        {
            return await command();
        }
        catch (WrongWordException mistake)
        {
            await Console.Error.WriteLineAsync(mistake.Message);
            return Rejected;
        }
    }

    /// <summary>Reads <c>--name 12</c>.</summary>
    public T Number<T>(string name, T otherwise)
        where T : INumber<T> => Parse($"--{name}", Word(name, $"{otherwise}"), otherwise);

    /// <summary>Reads a leading positional number.</summary>
    public T Count<T>(T otherwise)
        where T : INumber<T>
    {
        _usage.Add($"[{otherwise}]");
        return words is [[>= '0' and <= '9', ..] first, ..] && Read(first) == 0
            ? Parse("the count", first, otherwise)
            : otherwise;
    }

    /// <summary>Reads <c>--name value</c>.</summary>
    public string Word(string name, string otherwise) =>
        ValueOf(name, otherwise.Length > 0 ? otherwise : "…") ?? otherwise;

    /// <summary>Reads <c>--name value</c>, limited to the given values. The first is the default.</summary>
    public string Choice(string name, params string[] choices)
    {
        var value = ValueOf(name, string.Join('|', choices)) ?? choices[0];
        return choices.Contains(value)
            ? value
            : throw new WrongWordException($"--{name} \"{value}\": give one of {string.Join(", ", choices)}");
    }

    /// <summary>Reads a positional argument, limited to the given values. The first is the default.</summary>
    public string OneOf(params string[] choices)
    {
        _usage.Add($"[{string.Join('|', choices)}]");
        return choices.FirstOrDefault(choice => Read(choice) >= 0) ?? choices[0];
    }

    /// <summary>Returns whether <c>--name</c> is present.</summary>
    public bool Has(string name)
    {
        _usage.Add($"[--{name}]");
        return Read($"--{name}") >= 0;
    }

    /// <summary>
    /// Throws if an argument was not read. The message lists the options, so it also serves as <c>--help</c>.
    /// </summary>
    public void RejectOthers()
    {
        if (Array.IndexOf(_isRead, false) is not (>= 0 and var at)) return;
        var mistake = words[at] is "--help" or "-h" ? "" : $"\"{words[at]}\" is unknown, or one too many\n";
        throw new WrongWordException($"{mistake}options: {string.Join(' ', _usage)}");
    }

    private static T Parse<T>(string what, string text, T example)
        where T : INumber<T> => T.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        ? number
        : throw new WrongWordException($"{what} \"{text}\": give a whole number, such as {example}");

    private string? ValueOf(string name, string example)
    {
        _usage.Add($"[--{name} {example}]");
        var at = Read($"--{name}");
        if (at < 0) return null;
        if (at + 1 == words.Length) throw new WrongWordException($"--{name}: give a value behind it");
        _isRead[at + 1] = true;
        return words[at + 1];
    }

    // Returns the index of the argument, or -1.
    private int Read(string word)
    {
        var at = Array.IndexOf(words, word);
        if (at >= 0) _isRead[at] = true;
        return at;
    }
}

/// <summary>The command line is invalid.</summary>
internal sealed class WrongWordException(string message) : Exception(message);
