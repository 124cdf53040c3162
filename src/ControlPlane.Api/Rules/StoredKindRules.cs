using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Rules;

/// <summary>
/// The rules for a kind that is served only because third-party software expects it. No component acts on its objects,
/// so every write returns a warning.
/// </summary>
/// <param name="warning">The warning, without a final period.</param>
internal abstract class StoredKindRules(string warning, bool hasStatus = false, bool hasGeneration = false)
    : KindRules(hasStatus, hasGeneration)
{
    public override bool IsDeletionAnsweredWithObject => true;

    internal override ImmutableArray<string> MetadataFixedOnStatus => AllMetadata;

    internal sealed override void CheckUpdate(ObjectCheck updated, JsonObject existing, string? subresource)
    {
        if (subresource is null) CheckUpdate(updated, existing);
    }

    public override void Warn(JsonObject document, ICollection<string> warnings) => warnings.Add(warning);

    protected virtual void CheckUpdate(ObjectCheck updated, JsonObject existing)
    {
    }
}
