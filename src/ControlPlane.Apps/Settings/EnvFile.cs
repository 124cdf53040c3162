using System.Text.RegularExpressions;
using ControlPlane.Client.Yaml;

namespace ControlPlane.Apps.Settings;

/// <summary>Reads config from a <c>.env</c> file. A <c>$</c> is never expanded, because passwords contain it.</summary>
internal static partial class EnvFile
{
    // The size limit of a Secret.
    private const int SizeMaxBytes = 1 << 20;

    /// <exception cref="UserException">The file is missing or invalid. The message never quotes a value.</exception>
    public static List<(string Name, string? Value)> Read(string path)
    {
        if (!File.Exists(path)) throw new UserException($"--from-env-file: {path} is not a file");
        using var file = File.OpenRead(path);
        var bytes = BoundedInput.ReadOrNull(file, SizeMaxBytes)
            ?? throw new UserException($"{path} is larger than 1 MiB; shorten it");
        if (!TextEncodings.TryDecode(bytes, out var text) || text.Contains('\0'))
        {
            throw new UserException($"{path} has invalid characters; save it as UTF-8");
        }

        return Parse(text.Replace("\r\n", "\n").Replace('\r', '\n'), path);
    }

    private static List<(string Name, string? Value)> Parse(string text, string path)
    {
        var variables = new List<(string Name, string? Value)>();
        for (var position = 0; position < text.Length;)
        {
            var line = EnvSyntax.Line().Match(text, position);
            if (!line.Success) break;
            if (line.Groups["invalid"].Success && ShellLine().Match(text, line.Index) is { Success: true } shell)
            {
                var parts = shell.Groups["part"].Captures.Select(part => part.Value);
                variables.Add((shell.Groups["name"].Value, string.Concat(parts)));
                position = shell.Index + shell.Length + 1;
                continue;
            }

            position = line.Index + line.Length + 1;
            var name = line.Groups["name"];
            var value = line.Groups["value"];
            if (line.Groups["invalid"].Success || name.Success != value.Success)
            {
                throw new UserException($"{path}:{text.AsSpan(0, line.Index).Count('\n') + 1}: "
                    + "the line must be NAME=VALUE, with any quotes closed");
            }

            if (name.Success) variables.Add((name.Value, Unquote(value.Value)));
        }

        return variables;
    }

    private static string Unquote(string value) => value switch
    {
        ['\'', .. var quoted, _] => quoted.Replace(@"\'", "'"),
        ['"', .. var quoted, _] => EnvSyntax.Unescape(quoted, dollar: "$"),
        _ => value.Split([" #", "\t#"], StringSplitOptions.None)[0].Trim(),
    };

    // A shell's quoting of an apostrophe: 'it'\''s' or 'it'"'"'s'.
    [GeneratedRegex("""
        \G[\ \t]*(export[\ \t]+)? (?<name>\w+)= (?>('(?<part>[^']*)' | \\(?<part>') | "(?<part>'+)")+) [\ \t]*(\#.*)?$
        """, RegexOptions.IgnorePatternWhitespace | RegexOptions.Multiline)]
    private static partial Regex ShellLine();
}
