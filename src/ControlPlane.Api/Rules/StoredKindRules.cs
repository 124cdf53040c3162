using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Rules;

/// <summary>
/// The rules for a kind without a typed view that is served for third-party software. If nothing can act on its
/// objects, every write returns a warning.
/// </summary>
/// <param name="warning">The warning, without a final period, or null if the objects have an effect.</param>
internal abstract class StoredKindRules(string? warning, bool hasStatus = false, bool hasGeneration = false)
    : KindRules(hasStatus, hasGeneration)
{
    public override bool IsDeletionAnsweredWithObject => true;

    internal override ImmutableArray<string> MetadataFixedOnStatus => AllMetadata;

    internal sealed override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        if (subresource is null) CheckUpdate(updated, existing);
    }

    public override void Warn(JsonObject document, ICollection<string> warnings)
    {
        if (warning is null) base.Warn(document, warnings);
        else warnings.Add(warning);
    }

    protected virtual void CheckUpdate(ObjectCheck updated, JsonObject existing)
    {
    }
}
