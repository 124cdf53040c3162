using System.Text.Json;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>The fields that are common to all custom objects.</summary>
/// <param name="Unready">The message of the <c>Ready</c> condition if it is False, otherwise null.</param>
internal sealed record CustomView(ResourceObject Item, ObjectMeta Metadata, string? Unready) : IResource
{
    public static CustomView Of(ResourceObject item)
    {
        var document = item.ToDocument();
        var unready = document.Items("status", "conditions")
            .FirstOrDefault(condition => condition.Text("type") == "Ready" && condition.Text("status") == "False");
        return new(item, document.Metadata().Deserialize(KindJson.Metadata)!, unready?.Text("message"));
    }

    public Manifest ToManifest() => new(Item.Resource, Item.ToDocument());
}
