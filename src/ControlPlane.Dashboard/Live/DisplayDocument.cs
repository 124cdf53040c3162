using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.Api.Kinds.Secrets;

namespace ControlPlane.Dashboard.Live;

/// <summary>Prepares objects for display.</summary>
internal static class DisplayDocument
{
    /// <summary>
    /// Returns the document without machine-only fields. Secret values are redacted, because others may see the screen.
    /// A queue's users are left out, because the viewer may belong to another team.
    /// </summary>
    public static JsonObject Of(ResourceObject item)
    {
        var document = item.ToDocument();
        document.Metadata().Remove("managedFields");
        document.Object("metadata", "annotations")?.Remove("kubectl.kubernetes.io/last-applied-configuration");
        if (item.Resource == QueueUsage.Resource)
        {
            foreach (var day in document.Items("days")) day.Remove("users");
        }

        if (item.Resource != Secret.Resource) return document;
        foreach (var (name, _) in (document.Object("data") ?? []).ToList()) document["data"]![name] = "(not shown)";
        return document;
    }
}
