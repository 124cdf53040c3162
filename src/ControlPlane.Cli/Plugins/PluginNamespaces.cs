using System.Collections.Immutable;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.Cli.Runtime;
using ControlPlane.PluginHosting;

namespace ControlPlane.Cli.Plugins;

/// <summary><c>plugin add --allow-in</c>: the namespaces in which a plug-in may write databases and restores.</summary>
internal static class PluginNamespaces
{
    private const string Flag = "--allow-in";

    /// <exception cref="InputException">A name is invalid.</exception>
    public static ImmutableArray<string> Parse(string flag, string[] names)
    {
        foreach (var name in names)
        {
            if (ObjectNames.Dns1123LabelProblem(name) is null) continue;
            throw new InputException($"{flag}: \"{name}\" is invalid: write the name of one namespace");
        }

        return [.. names.Distinct().Order(StringComparer.Ordinal)];
    }

    /// <summary>Returns what the kinds that a plug-in owns require beyond the rights of its Interest.</summary>
    public static NamespaceRights RightsOf(PluginDeclaration declaration, ImmutableArray<string> namespaces)
    {
        var rules = declaration.NamesIn("owns").SelectMany(DelegatedRights.Of)
            .GroupBy(right => (right.Group, Resource: $"{right.Resource}/{right.Subresource}".TrimEnd('/')))
            .Select(same => new PluginRule(
                same.Key.Group, same.Key.Resource, [.. same.SelectMany(right => right.Verbs).Distinct()], []));
        return new(namespaces, [.. rules]);
    }

    /// <summary>Warns if the flag is missing, or has no effect.</summary>
    public static void Warn(Terminal terminal, NamespaceRights rights)
    {
        if (rights.Rules.IsEmpty)
        {
            if (rights.Namespaces.IsEmpty) return;
            terminal.Error.WriteLine($"warning: {Flag} has no effect, because it owns no databases or restores");
        }
        else if (rights.Namespaces.IsEmpty)
        {
            terminal.Error.WriteLine($"warning: it cannot write its databases or restores in any namespace; add it "
                + $"again with {Flag} NS, which binds further rights there, and --dry-run to read them first");
        }
    }
}
