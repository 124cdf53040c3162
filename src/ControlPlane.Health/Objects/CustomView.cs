using System.Text.Json;
using ControlPlane.Api.Control;
using ControlPlane.Api.Views;

namespace ControlPlane.Health.Objects;

/// <summary>The fields that are common to all custom objects.</summary>
internal sealed record CustomView(ResourceObject Item, ObjectMeta Metadata, CustomReadiness Readiness) : IResource
{
    /// <summary>Whether a plug-in's runtime records its outcomes, which then replace its warning events.</summary>
    public bool HasOutcome { get; private init; }

    public static CustomView Of(ResourceObject item)
    {
        var document = item.ToDocument();
        return new(item, document.Metadata().Deserialize(KindJson.Metadata)!, CustomReadiness.Of(document))
        {
            HasOutcome = ReconcileOutcome.AllIn(document).Any(),
        };
    }

    public Manifest ToManifest() => new(Item.Resource, Item.ToDocument());
}
