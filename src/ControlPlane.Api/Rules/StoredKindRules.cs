using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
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

    public sealed override void ValidateUpdate(
        JsonObject updated, JsonObject existing, string? subresource, FieldErrors errors)
    {
        if (subresource is null) CheckUpdate(ObjectCheck.Of(updated, errors), existing);
    }

    public override void Warn(JsonObject document, ICollection<string> warnings) => warnings.Add(warning);

    internal sealed override void ValidateKind(JsonObject document, FieldErrors errors) =>
        Check(ObjectCheck.Of(document, errors));

    protected virtual void Check(ObjectCheck document)
    {
    }

    protected virtual void CheckUpdate(ObjectCheck updated, JsonObject existing)
    {
    }
}
