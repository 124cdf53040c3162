using System.Text.Json.Nodes;

namespace ControlPlane.Api.Documents;

/// <summary>Extension methods for the parts that the documents of all kinds have.</summary>
internal static class ObjectFields
{
    public static JsonObject Copy(this JsonObject document) => document.DeepClone().AsObject();

    public static string? Annotation(this JsonObject? document, string name) =>
        document.TextOrNull("metadata", "annotations", name);

    /// <param name="value">Null removes it.</param>
    public static void Annotate(this JsonObject document, string name, string? value)
    {
        if (value is null) document.Object("metadata", "annotations")?.Remove(name);
        else document.Metadata().ObjectOrNew("annotations")[name] = value;
    }

    public static bool IsTerminating(this JsonObject? item) => item.At("metadata", "deletionTimestamp") is not null;

    public static bool IsOwnedBy(this JsonObject? item, string? uid) =>
        item.Items("metadata", "ownerReferences").Any(owner => owner.Text("uid") == uid);
}
