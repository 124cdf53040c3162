using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Nodes;

namespace ControlPlane.Agent.Nodes;

/// <summary>Parses node labels and taints from command-line syntax.</summary>
public static class NodeFlagParser
{
    private static readonly string[] Effects = ["NoSchedule", "PreferNoSchedule", "NoExecute"];

    /// <summary>Parses <c>zone=a,disk=ssd</c>.</summary>
    /// <exception cref="FormatException">An item is invalid. The message shows the expected form.</exception>
    public static ImmutableDictionary<string, string> ParseLabels(string text)
    {
        var labels = ImmutableDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        foreach (var part in Parts(text))
        {
            if (part.Split('=') is not [{ Length: > 0 } name, var value])
            {
                throw new FormatException($"\"{part}\" is not name=value, such as topology.kubernetes.io/zone=a");
            }

            labels[name] = value;
        }

        return labels.ToImmutable();
    }

    /// <summary>Parses <c>team=a:NoSchedule,gpu:NoExecute</c>.</summary>
    /// <exception cref="FormatException">An item is invalid. The message shows the expected form.</exception>
    public static IReadOnlyList<Taint> ParseTaints(string text) => [.. Parts(text).Select(ParseTaint)];

    private static Taint ParseTaint(string part)
    {
        if (part.Split(':') is not [{ Length: > 0 } keyAndValue, var effect]
            || keyAndValue.StartsWith('=') || !Effects.Contains(effect))
        {
            throw new FormatException(
                $"\"{part}\" is not name=value:EFFECT with one of {string.Join(", ", Effects)}, "
                    + "such as team=a:NoSchedule");
        }

        return keyAndValue.Split('=', 2) is [var name, var value] ? new(name, value, effect)
            : new(keyAndValue, null, effect);
    }

    private static string[] Parts(string text) =>
        text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
}
