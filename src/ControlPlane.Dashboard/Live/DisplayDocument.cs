using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.Api.Kinds.Secrets;

namespace ControlPlane.Dashboard.Live;

/// <summary>Prepares objects for display.</summary>
internal static class DisplayDocument
{
    private const string Hidden = "(not shown)";

    /// <summary>
    /// Returns the document without machine-only fields. Secret values are redacted, because others may see the screen.
    /// A queue's users are left out, because the viewer may belong to another team.
    /// </summary>
    /// <param name="earlier">If not null, a Secret's values that differ from this version's are marked.</param>
    public static JsonObject Of(ResourceObject item, ResourceObject? earlier = null)
    {
        var document = item.ToDocument();
        document.Metadata().Remove("managedFields");
        document.Object("metadata", "annotations")?.Remove("kubectl.kubernetes.io/last-applied-configuration");
        if (item.Resource == QueueUsage.Resource)
        {
            foreach (var day in document.Items("days")) day.Remove("users");
        }

        if (item.Resource != Secret.Resource) return document;
        var old = (earlier ?? item).ToDocument().Object("data");
        foreach (var (name, value) in (document.Object("data") ?? []).ToList())
        {
            document["data"]![name] = JsonNode.DeepEquals(old?[name], value) ? Hidden : "(a new value, not shown)";
        }

        return document;
    }

    /// <summary>Puts a Secret's values in place of those that a document hides.</summary>
    public static void RestoreValues(JsonObject document, ResourceObject secret)
    {
        foreach (var (name, value) in secret.ToDocument().Object("data") ?? [])
        {
            if (document.Text("data", name) == Hidden) document["data"]![name] = value?.DeepClone();
        }
    }
}
