using System.Text.RegularExpressions;
using ControlPlane.Api.Kinds;

namespace ControlPlane.Cli.Plugins;

/// <summary>Scaffolds a plug-in: the <c>website.cs</c> sample under a new name, or <c>framework.cs</c>.</summary>
/// <param name="Name">The lowercase name, such as <c>website</c>.</param>
/// <param name="Kind">The kind, such as <c>Website</c>.</param>
/// <param name="Plural">The resource name, such as <c>websites</c>.</param>
internal sealed partial record PluginTemplate(string Name, string Kind, string Plural)
{
    /// <summary>The name of the reconciler class, such as <c>Websites</c>.</summary>
    public string Reconciler => PluralOf(Kind);

    public bool IsFramework => Name == "framework";

    /// <exception cref="InputException">The name is not valid for a new kind.</exception>
    public static PluginTemplate For(string name)
    {
        name = ValidateName(name.EndsWith(".cs", StringComparison.Ordinal) ? name[..^3] : name);
        if (name == "framework") return new(name, "Render", "renders");
        var kind = string.Concat(name.Split('-').Select(word => char.ToUpperInvariant(word[0]) + word[1..]));
        return KindTable.Served.All.Any(served => served.Kind.Kind == kind)
            ? throw new InputException($"the kind {kind} already exists: choose another name")
            : new(name, kind, PluralOf(kind.ToLowerInvariant()));
    }

    /// <summary>Validates and returns a plug-in name.</summary>
    /// <exception cref="InputException">The name is not valid for a kind.</exception>
    public static string ValidateName(string name) => NamePattern().IsMatch(name) ? name
        : throw new InputException(
            $"\"{name}\" is not a valid name: use 2 to 40 lowercase letters, digits and single dashes,"
                + " starting with a letter, such as website or nightly-backup");

    /// <summary>Returns the generated source.</summary>
    public string Render()
    {
        using var stream = typeof(PluginTemplate).Assembly
            .GetManifestResourceStream(IsFramework ? "framework.cs" : "website.cs")!;
        using var reader = new StreamReader(stream);
        return reader.ReadToEnd()
            .Replace("websites", Plural, StringComparison.Ordinal)
            .Replace("Websites", Reconciler, StringComparison.Ordinal)
            .Replace("website", Name, StringComparison.Ordinal)
            .Replace("Website", Kind, StringComparison.Ordinal);
    }

    private static string PluralOf(string word)
    {
        if (word.EndsWith('y') && !"aeiou".Contains(word[^2])) return $"{word[..^1]}ies";
        var endsInSibilant = word.EndsWith('s') || word.EndsWith('x') || word.EndsWith("ch") || word.EndsWith("sh");
        return endsInSibilant ? $"{word}es" : $"{word}s";
    }

    [GeneratedRegex(@"^(?=.{2,40}$)[a-z][a-z0-9]*(-[a-z0-9]+)*\z")]
    private static partial Regex NamePattern();
}
