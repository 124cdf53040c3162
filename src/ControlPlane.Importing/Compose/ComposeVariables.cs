using System.Text.RegularExpressions;
using ControlPlane.Client.Configuration;
using ControlPlane.Importing.Sources;

namespace ControlPlane.Importing.Compose;

/// <summary>Compose's variable substitution and its <c>.env</c> files. A value is never scanned twice.</summary>
/// <param name="unset">Receives the names that were used without a value.</param>
internal sealed partial class ComposeVariables(Func<string, string?> lookup, ISet<string> unset)
{
    private const int DepthMax = 16;

    // In an env file, each line can double the length of the previous one.
    private const int SubstitutedCharsMax = 4 << 20;

    private readonly HashSet<SourceField> _incomplete = [];
    private readonly List<(string Path, string Value)> _substituted = [];
    private long _substitutedChars;

    public string? this[string name] => lookup(name);

    /// <summary>Returns whether the field's value uses a variable that is not set.</summary>
    public bool IsIncomplete(SourceField field) => field.Value is not null && _incomplete.Contains(field);

    /// <summary>Returns the values that were substituted in a field that has been read, or below it.</summary>
    public IEnumerable<string> ValuesIn(SourceField field) =>
        from one in _substituted
        where one.Path == field.Path || one.Path.StartsWith($"{field.Path}[") || one.Path.StartsWith($"{field.Path}.")
        select one.Value;

    public void ReportUnset(string name) => unset.Add(name);

    public string Substitute(SourceField field, string text) => Substitute(field, text, 0);

    /// <summary>Returns the variables of an env file in order, or null if the file cannot be read.</summary>
    /// <param name="field">Where to report problems.</param>
    /// <param name="overrides">Variables that take precedence over the file's own in a reference.</param>
    /// <param name="earlier">The variables of earlier files, which have the lowest precedence.</param>
    /// <param name="isRaw">Whether values are literal, including their quotes and comments.</param>
    public OrderedDictionary<string, string>? ReadFile(SourceField field, string path,
        IReadOnlyDictionary<string, string?>? overrides = null, IReadOnlyDictionary<string, string>? earlier = null,
        bool isRaw = false)
    {
        if (SourceFiles.ReadReferenced(path) is not { } content) return null;
        var text = BoundedInput.Decode(content, path);
        var values = new OrderedDictionary<string, string>();
        var known = new ComposeVariables(name => lookup(name) ?? overrides?.GetValueOrDefault(name)
            ?? values.GetValueOrDefault(name) ?? earlier?.GetValueOrDefault(name), unset);
        foreach (var entry in isRaw ? RawEntries(text, Invalid) : EnvEntries.Read(text, dollar: "$$", Invalid))
        {
            var value = entry switch
            {
                { Value: null } => lookup(entry.Name),
                { IsLiteral: true } => entry.Value,
                _ => known.Substitute(field, entry.Value),
            };
            if (value is not null) values[entry.Name] = value;
        }

        return values;

        Exception Invalid(int line) => field.Error($"line {line} of {path} must be NAME=VALUE");
    }

    private static IEnumerable<EnvEntry> RawEntries(string text, Func<int, Exception> invalid)
    {
        foreach (var (index, line) in text.Replace("\r\n", "\n").Split('\n').Index())
        {
            if (line.TrimStart(' ', '\t') is not [not '#', ..] entry) continue;
            var parts = entry.Split('=', 2);
            if (parts[0] == "" || parts[0].Any(char.IsWhiteSpace)) throw invalid(index + 1);
            yield return new(index + 1, parts[0], parts.ElementAtOrDefault(1), IsLiteral: true);
        }
    }

    private string Substitute(SourceField field, string text, int depth) => Reference().Replace(text, match =>
    {
        if (match.Value == "$$") return "$";
        if (match.Value == "${" || depth > DepthMax) throw field.Invalid("has an invalid ${…}; write $$ for a $");
        var name = match.Groups["name"].Value;
        var rule = match.Groups["rule"].Value;
        var rest = match.Groups["rest"].Value;
        var value = lookup(name) is "" && rule.StartsWith(':') ? null : lookup(name);
        if ((_substitutedChars += value?.Length ?? 0) > SubstitutedCharsMax)
        {
            throw field.Error($"variables expand to more than {SubstitutedCharsMax >> 20} MiB; shorten {name}");
        }

        if (rule.EndsWith('+')) return value is null ? "" : Substitute(field, rest, depth + 1);
        if (value is not null)
        {
            _substituted.Add((field.Path, value));
            return value;
        }

        if (rule.EndsWith('-')) return Substitute(field, rest, depth + 1);
        if (rule.EndsWith('?')) throw field.Error($"needs the variable {name} ({rest}); export it, or set it in .env");
        ReportUnset(name);
        _incomplete.Add(field);
        return "";
    });

    [GeneratedRegex("""
        \$\$ | \$(?<name>[A-Za-z_][A-Za-z0-9_]*)
        | \$\{(?<name>\w+) ((?<rule>:?[-+?]) (?<rest>(?>([^{}]+ | (?<open>\{) | (?<-open>\}))*)))? \} | \$\{
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex Reference();
}
