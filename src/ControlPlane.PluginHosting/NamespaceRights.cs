using System.Collections.Immutable;
using System.Text.Json.Nodes;

namespace ControlPlane.PluginHosting;

/// <summary>
/// The rights that a plug-in has only in the namespaces of <c>plugin add --allow-in</c>. The rules are stored as that
/// command printed them, so that no upgrade of the servers widens them.
/// </summary>
internal sealed record NamespaceRights(ImmutableArray<string> Namespaces, ImmutableArray<PluginRule> Rules)
{
    public static NamespaceRights None { get; } = new([], []);

    public bool IsEmpty => Namespaces.IsEmpty || Rules.IsEmpty;

    /// <param name="text">From <see cref="Format"/>. Anything else grants nothing.</param>
    public static NamespaceRights Parse(string text)
    {
        var document = EmbeddedJson.Read(text);
        var rules = document.Items("rules").Select(rule => new PluginRule(
            rule.Texts("apiGroups").FirstOrDefault(""), rule.Texts("resources").FirstOrDefault(""),
            [.. rule.Texts("verbs")], []));
        return new([.. document.Texts("namespaces")], [.. rules]);
    }

    public string Format()
    {
        var document = new JsonObject { ["rules"] = new JsonArray([.. Rules.Select(rule => rule.ToDocument())]) };
        document.SetTexts("namespaces", Namespaces);
        return document.ToJsonString();
    }
}
