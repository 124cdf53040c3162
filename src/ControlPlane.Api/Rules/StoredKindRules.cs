using System.Collections.Immutable;
using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Rules;

/// <summary>A kind that is served because other programs wait for it. Nothing in this cluster acts on its objects, and
/// every write gets a warning that states this.</summary>
/// <param name="warning">What does not happen, as a sentence without the final period.</param>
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
