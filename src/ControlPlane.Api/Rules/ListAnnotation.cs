using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;

namespace ControlPlane.Api.Rules;

/// <summary>An annotation whose value is a list separated by commas.</summary>
internal static class ListAnnotation
{
    public static string[] Split(string? value) =>
        value?.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries) ?? [];

    /// <param name="problemOf">Returns what is wrong with an element, or null.</param>
    public static void Validate(JsonObject document, string name, Func<string, string?> problemOf, FieldErrors errors)
    {
        foreach (var element in Split(document.TextOrNull("metadata", "annotations", name)))
        {
            if (problemOf(element) is not { } problem) continue;
            errors.Invalid($"metadata.annotations[{name}]", Fields.Show(element), problem);
        }
    }
}
