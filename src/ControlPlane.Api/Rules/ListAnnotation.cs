using ControlPlane.Api.Documents;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Rules;

/// <summary>An annotation whose value is a list separated by commas.</summary>
internal static class ListAnnotation
{
    public static string[] Split(string? value) =>
        value?.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries) ?? [];

    /// <param name="problemOf">Returns what is wrong with an element, or null.</param>
    public static void Validate(ObjectCheck document, string name, SyntaxRule problemOf)
    {
        foreach (var element in Split(document.Value.TextOrNull("metadata", "annotations", name)))
        {
            if (problemOf(element) is not { } problem) continue;
            document.ChildOrEmpty("metadata").Invalid(("annotations", name), element, problem);
        }
    }
}
