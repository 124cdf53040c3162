using System.Globalization;
using System.Numerics;

namespace ControlPlane.Harness;

/// <summary>The command line of a benchmark, the nemesis or the simulator. A command reads its options and then calls
/// <see cref="RejectOthers"/>, so that a misspelt one does not measure or test something else.</summary>
internal sealed class Arguments(string[] words)
{
    /// <summary>The exit code of a command whose words are wrong.</summary>
    public const int Rejected = 2;

    private readonly bool[] _isRead = new bool[words.Length];
    private readonly List<string> _usage = [];

    /// <summary>Runs a command. If its words are wrong, prints why.</summary>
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

    /// <summary>Reads a number that stands first, without a name.</summary>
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

    /// <summary>Reads <c>--name value</c> with one of some values. The first is the default.</summary>
    public string Choice(string name, params string[] choices)
    {
        var value = ValueOf(name, string.Join('|', choices)) ?? choices[0];
        return choices.Contains(value)
            ? value
            : throw new WrongWordException($"--{name} \"{value}\": give one of {string.Join(", ", choices)}");
    }

    /// <summary>Reads one of some words that stand alone. The first is the default.</summary>
    public string OneOf(params string[] choices)
    {
        _usage.Add($"[{string.Join('|', choices)}]");
        return choices.FirstOrDefault(choice => Read(choice) >= 0) ?? choices[0];
    }

    /// <summary>Whether <c>--name</c> is there.</summary>
    public bool Has(string name)
    {
        _usage.Add($"[--{name}]");
        return Read($"--{name}") >= 0;
    }

    /// <summary>Throws if a word was not read. The message lists the options, so it answers <c>--help</c>.</summary>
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

    // The place of the word, or -1.
    private int Read(string word)
    {
        var at = Array.IndexOf(words, word);
        if (at >= 0) _isRead[at] = true;
        return at;
    }
}

/// <summary>A command line is wrong.</summary>
internal sealed class WrongWordException(string message) : Exception(message);
