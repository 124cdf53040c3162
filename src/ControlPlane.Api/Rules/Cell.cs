using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Tables;
using ControlPlane.Api.Views;

namespace ControlPlane.Api.Rules;

/// <summary>Table cells shared by several kinds.</summary>
internal static class Cell
{
    public const string None = "<none>";

    public static TableCell Name(JsonObject document) => document.Text("metadata", "name");

    public static TableCell Age(JsonObject document, DateTimeOffset now) =>
        Since(document, now, "metadata", "creationTimestamp");

    /// <summary>Returns the time elapsed since a timestamp, or <c>&lt;unknown&gt;</c>.</summary>
    public static string Since(JsonNode? node, DateTimeOffset now, params ReadOnlySpan<string> path) =>
        node.TryGetTime(out var time, path) ? HumanDuration.Format(now - time) : "<unknown>";

    public static string OrNone(string? text) => string.IsNullOrEmpty(text) ? None : text;

    public static string ContainerNames(JsonNode? podSpec) =>
        string.Join(',', podSpec.Items("containers").Select(container => container.Text("name")));

    public static string Images(JsonNode? podSpec) =>
        string.Join(',', podSpec.Items("containers").Select(container => container.Text("image")));

    /// <summary>Returns a workload's wide columns: containers, images and selector.</summary>
    public static ImmutableArray<TableCell> OfTemplate(JsonObject document)
    {
        var template = document.At("spec", "template", "spec");
        return [ContainerNames(template), Images(template), Selector(document.At("spec", "selector"))];
    }

    /// <summary>Formats a label map as <c>a=b,c=d</c>.</summary>
    public static string Labels(JsonNode? labels) => labels is JsonObject { Count: > 0 } map
        ? string.Join(
            ',', map.OrderBy(label => label.Key, StringComparer.Ordinal).Select(label => $"{label.Key}={label.Value}"))
        : None;

    /// <summary>Formats a <c>metav1.LabelSelector</c> in the syntax of <c>-l</c>.</summary>
    public static string Selector(JsonNode? selector) => selector is JsonObject given
        ? OrNone(LabelSelectorSpec.Spell(given)) : None;
}
