using System.Collections.Immutable;
using System.CommandLine;
using ControlPlane.Api.Quantities;
using ControlPlane.PluginHosting;

namespace ControlPlane.Cli.Plugins;

/// <summary>The settings of a revision that an administrator has chosen.</summary>
internal sealed record PluginSettings(
    ImmutableSortedDictionary<string, string> Variables, ImmutableArray<string> Namespaces, long? HeapLimitBytes);

/// <summary>What one <c>plugin add</c> changes. All other settings stay.</summary>
internal sealed record PluginSettingChanges(
    PluginSettings Added, IReadOnlyList<string> RemovedVariables, IReadOnlyList<string> RemovedNamespaces)
{
    /// <param name="earlier">Null for a new plug-in.</param>
    public PluginSettings ApplyTo(PluginRevision? earlier)
    {
        if (earlier is null) return Added;
        var kept = earlier.VariableNames.Except(RemovedVariables)
            .ToImmutableSortedDictionary(name => name, name => earlier.Variables[name]);
        var namespaces = earlier.NamespaceRights.Namespaces.Except(RemovedNamespaces).Union(Added.Namespaces);
        return new(kept.SetItems(Added.Variables), [.. namespaces.Order(StringComparer.Ordinal)],
            Added.HeapLimitBytes ?? earlier.HeapLimitBytes);
    }

    /// <summary>Names the settings that stay without a flag, but no variable's value. Null if there are none.</summary>
    public string? DescribeKept(PluginRevision? earlier)
    {
        if (earlier is null) return null;
        var variables = earlier.VariableNames.Except(RemovedVariables).Except(Added.Variables.Keys);
        var namespaces = earlier.NamespaceRights.Namespaces.Except(RemovedNamespaces).Except(Added.Namespaces);
        List<string> kept =
            [.. variables.Select(name => $"--env {name}"), .. namespaces.Select(name => $"--allow-in {name}")];
        if (Added.HeapLimitBytes is null && earlier.HeapLimitBytes != PluginRevision.HeapLimitDefaultBytes)
        {
            kept.Add($"--heap-limit {earlier.HeapLimitBytes >> 20}Mi");
        }

        return kept.Count == 0 ? null : $"Kept from revision {earlier.Number}: {string.Join(", ", kept)}";
    }
}

/// <summary>The flags of <c>plugin add</c> that change a plug-in's settings.</summary>
internal sealed class PluginSettingOptions
{
    private readonly Option<string[]> _set = new("--env")
    {
        Description = "Set an environment variable of the plug-in. Repeatable",
        HelpName = "NAME=VALUE",
    };

    private readonly Option<string[]> _unset = new("--unset-env")
    {
        Description = "Remove an environment variable of the previous revision. Repeatable",
        HelpName = "NAME",
    };

    private readonly Option<string[]> _allow = new("--allow-in")
    {
        Description = "Bind the further rights that its databases or restores need in this namespace. Repeatable",
        HelpName = "NS",
    };

    private readonly Option<string[]> _revoke = new("--revoke-in")
    {
        Description = "Remove a namespace of an earlier --allow-in. Repeatable",
        HelpName = "NS",
    };

    private readonly Option<string> _heapLimit = new("--heap-limit")
    {
        Description = "The most memory that its heap may use (default: that of the previous revision, or 256Mi)",
        HelpName = "SIZE",
    };

    /// <summary>Returns the variables in which a revision stores all its settings.</summary>
    public static ImmutableSortedDictionary<string, string> ToVariables(
        ImmutableSortedDictionary<string, string> variables, long? heapLimitBytes, NamespaceRights rights)
    {
        if (!rights.IsEmpty) variables = variables.SetItem(PluginRevision.NamespaceRightsVariable, rights.Format());
        return heapLimitBytes is null or PluginRevision.HeapLimitDefaultBytes ? variables
            : variables.SetItem(PluginRevision.HeapLimitVariable, $"{heapLimitBytes}");
    }

    public void AddTo(Command command)
    {
        foreach (var option in (Option[])[_set, _unset, _allow, _revoke, _heapLimit]) command.Add(option);
    }

    /// <exception cref="InputException">A value is invalid.</exception>
    public PluginSettingChanges Read(ParseResult parsed)
    {
        var added = new PluginSettings(
            ParseVariables(parsed.GetValue(_set) ?? []),
            PluginNamespaces.Parse(_allow.Name, parsed.GetValue(_allow) ?? []),
            ParseHeapLimit(parsed.GetValue(_heapLimit)));
        var revoked = PluginNamespaces.Parse(_revoke.Name, parsed.GetValue(_revoke) ?? []);
        return new(added, parsed.GetValue(_unset) ?? [], revoked);
    }

    private static long? ParseHeapLimit(string? text)
    {
        const long MinBytes = 64L << 20, MaxBytes = 64L << 30;
        if (text is null) return null;
        return Quantity.TryParse(text, out var size) && size.Value is >= MinBytes and <= MaxBytes ? size.Value
            : throw new InputException($"--heap-limit: \"{text}\" is invalid: write a size from 64Mi to 64Gi");
    }

    private static ImmutableSortedDictionary<string, string> ParseVariables(string[] assignments)
    {
        var variables = ImmutableSortedDictionary<string, string>.Empty;
        foreach (var parts in assignments.Select(assignment => assignment.Split('=', 2)))
        {
            if ((parts.Length < 2 ? "write NAME=VALUE" : PluginEnvironment.ProblemOf(parts[0])) is { } problem)
            {
                throw new InputException($"--env: \"{parts[0]}\" is invalid: {problem}");
            }

            variables = variables.SetItem(parts[0], parts[1]);
        }

        return variables;
    }
}
