using System.Text.Json;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;

namespace ControlPlane.Health.Objects;

/// <summary>The fields that are common to all custom objects.</summary>
/// <param name="Unready">The message of the <c>Ready</c> condition if it is False, otherwise null.</param>
internal sealed record CustomView(ResourceObject Item, ObjectMeta Metadata, string? Unready) : IResource
{
    /// <summary>When the <c>Ready</c> condition became False, if its controller recorded that.</summary>
    public DateTimeOffset? UnreadySince { get; init; }

    public static CustomView Of(ResourceObject item)
    {
        var document = item.ToDocument();
        var unready = document.Items("status", "conditions")
            .FirstOrDefault(condition => condition.Text("type") == "Ready" && condition.Text("status") == "False");
        var reason = unready is null ? null : new[] { unready.Text("message"), unready.Text("reason") }
            .FirstOrDefault(text => text.Length > 0, "Its Ready condition is False, without a reason.");
        return new(item, document.Metadata().Deserialize(KindJson.Metadata)!, reason)
        {
            UnreadySince = Timestamps.TryParse(unready.Text("lastTransitionTime"), out var since) ? since : null,
        };
    }

    public Manifest ToManifest() => new(Item.Resource, Item.ToDocument());
}
