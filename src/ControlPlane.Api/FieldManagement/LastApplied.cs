using System.Text;
using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.FieldManagement;

/// <summary>
/// The last-applied-configuration annotation. Matches kubectl byte for byte, so that an apply by one tool is
/// "unchanged" for the other: sorted keys, escaped HTML characters, an empty annotations object and a trailing newline.
/// </summary>
public static class LastApplied
{
    public const string Annotation = "kubectl.kubernetes.io/last-applied-configuration";

    /// <summary>Returns a copy of the manifest with the annotation added.</summary>
    public static JsonObject Annotate(JsonObject manifest)
    {
        var annotated = (JsonObject)manifest.DeepClone();
        if (annotated["metadata"] is not JsonObject metadata) annotated["metadata"] = metadata = [];
        if (metadata["annotations"] is not JsonObject annotations) metadata["annotations"] = annotations = [];
        annotations.Remove(Annotation);
        var text = GoJson.Write(annotated) + "\n";
        annotations[Annotation] = text;
        return annotated;
    }

    /// <summary>Returns the last applied manifest, or null if the object was not created by apply.</summary>
    // A corrupt annotation counts as absent. No fields are then removed, which is the safe choice.
    public static JsonObject? Of(JsonObject current) =>
        EmbeddedJson.Read(current.TextOrNull("metadata", "annotations", Annotation)) as JsonObject;

    /// <summary>
    /// Returns a merge patch that gives a server-side applier the fields of client-side apply, so that its next apply
    /// removes those that it omits. Returns null if there are none.
    /// </summary>
    /// <param name="current">The object after the manager's apply. Its resourceVersion becomes a precondition.</param>
    public static JsonObject? UpgradePatch(JsonObject current, string manager) =>
        ClientSideUpgrade.EntriesOf(current, manager) is not { } entries ? null : new()
        {
            ["metadata"] = new JsonObject
            {
                ["resourceVersion"] = current.Text("metadata", "resourceVersion"),
                [ManagedEntry.ListName] = entries,
            },
        };

    /// <summary>
    /// Updates an existing annotation after a server-side apply, so that the user can return to client-side apply.
    /// Removes it if the annotations would become too large.
    /// </summary>
    internal static void Refresh(JsonObject document, JsonObject configuration)
    {
        if (document.Object("metadata", "annotations") is not { } annotations
            || annotations.Text(Annotation).Length == 0)
        {
            return;
        }

        var manifest = configuration.DeepClone();
        manifest.Object("metadata", "annotations")?.Remove(Annotation);
        annotations[Annotation] = GoJson.Write(manifest) + "\n";
        var sizeBytes = annotations.Sum(one => one.Key.Length + Encoding.UTF8.GetByteCount(one.Value.Text()));
        if (sizeBytes > MetadataValidation.AnnotationsSizeBytesMax) annotations.Remove(Annotation);
    }
}
