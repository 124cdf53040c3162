using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds;
using ControlPlane.Terminals;

namespace ControlPlane.Plugins;

/// <summary>The first version of a plug-in: the sample <c>website.cs</c> under a name of the author's.</summary>
/// <param name="Name">In lower case: <c>website</c>.</param>
/// <param name="Kind">As in manifests: <c>Website</c>.</param>
/// <param name="Plural">As in paths: <c>websites</c>.</param>
internal sealed partial record PluginTemplate(string Name, string Kind, string Plural)
{
    /// <exception cref="UsageException">The name cannot be that of a kind.</exception>
    public static PluginTemplate For(string name)
    {
        name = CheckedName(name.EndsWith(".cs", StringComparison.Ordinal) ? name[..^3] : name);
        var kind = string.Concat(name.Split('-').Select(word => char.ToUpperInvariant(word[0]) + word[1..]));
        return KindTable.Served.All.Any(served => served.Kind.Kind == kind)
            ? throw new UsageException($"the kind {kind} exists already: choose another name")
            : new(name, kind, PluralOf(kind.ToLowerInvariant()));
    }

    /// <summary>The name of a plug-in, if it is one.</summary>
    /// <exception cref="UsageException">It cannot be that of a kind.</exception>
    public static string CheckedName(string name) => NamePattern().IsMatch(name) ? name
        : throw new UsageException(
            $"\"{name}\" cannot name a kind: use 2 to 40 lower-case letters, digits and single dashes, a letter"
                + " first, such as website or nightly-backup");

    /// <summary>The author's file.</summary>
    public string Text()
    {
        using var stream = typeof(PluginTemplate).Assembly.GetManifestResourceStream("website.cs")!;
        using var reader = new StreamReader(stream);
        // The sample's first line is its own #:package directive.
        reader.ReadLine();
        return $"#:package {PluginPackage.Id}@{PluginPackage.Version}\n" + reader.ReadToEnd()
            .Replace("websites", Plural, StringComparison.Ordinal)
            .Replace("Websites", PluralOf(Kind), StringComparison.Ordinal)
            .Replace("website", Name, StringComparison.Ordinal)
            .Replace("Website", Kind, StringComparison.Ordinal);
    }

    private static string PluralOf(string word) =>
        word.EndsWith('y') && !"aeiou".Contains(word[^2]) ? $"{word[..^1]}ies"
        : word.EndsWith('s') || word.EndsWith('x') || word.EndsWith("ch") || word.EndsWith("sh") ? $"{word}es"
        : $"{word}s";

    [GeneratedRegex(@"^(?=.{2,40}$)[a-z][a-z0-9]*(-[a-z0-9]+)*\z")]
    private static partial Regex NamePattern();
}
