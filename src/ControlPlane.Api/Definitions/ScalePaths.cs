using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;

namespace ControlPlane.Api.Definitions;

/// <summary>The fields of a custom kind that <c>kubectl scale</c> and autoscalers read and write.</summary>
/// <param name="SpecReplicas">The path of the desired replica count.</param>
/// <param name="StatusReplicas">The path of the observed replica count.</param>
/// <param name="Selector">The path of the serialized label selector, or null if the kind has none.</param>
public sealed record ScalePaths(
    ImmutableArray<string> SpecReplicas, ImmutableArray<string> StatusReplicas, ImmutableArray<string>? Selector)
{
    /// <summary>Returns the paths of a definition's version, or null if it has no scale subresource.</summary>
    internal static ScalePaths? Of(JsonObject version)
    {
        if (version.Object("subresources", "scale") is not { } scale) return null;
        return PathAt(scale, "specReplicasPath") is { } wanted && PathAt(scale, "statusReplicasPath") is { } there
            ? new(wanted, there, PathAt(scale, "labelSelectorPath"))
            : null;
    }

    private static ImmutableArray<string>? PathAt(JsonObject scale, string name) =>
        JsonPath.TryParse(scale.Text(name))?.Names;
}
