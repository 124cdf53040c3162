using System.Text.Json.Nodes;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Schemas;

namespace ControlPlane.Api.Patches;

public enum PatchKind
{
    /// <summary><c>application/json-patch+json</c>, RFC 6902.</summary>
    Json,

    /// <summary><c>application/merge-patch+json</c>, RFC 7386.</summary>
    Merge,

    /// <summary><c>application/strategic-merge-patch+json</c>.</summary>
    StrategicMerge,

    /// <summary>
    /// Server-side apply, <c>application/apply-patch+yaml</c>. The patch holds all fields that the field manager wants
    /// to own. It creates the object if it does not exist.
    /// </summary>
    Apply,
}

/// <summary>Applies a patch of any type except <see cref="PatchKind.Apply"/>, which needs a manager.</summary>
public static class Patch
{
    /// <summary>
    /// Returns a patched copy, without modifying <paramref name="document"/> or <paramref name="patch"/>. The result is
    /// not cleaned, so it still contains any unknown fields from the patch.
    /// </summary>
    /// <exception cref="ApiException">
    /// 400 or 422, with kube-apiserver's message, if the patch cannot be applied.
    /// </exception>
    public static JsonObject Apply(PatchKind kind, JsonObject document, JsonNode? patch, ResourceDescriptor resource) =>
        kind switch
        {
            PatchKind.Json => JsonPatch.Apply(document, patch as JsonArray
                ?? throw ApiErrors.BadRequest("error decoding patch: a JSON patch is a list of operations, such as"
                    + " [{\"op\":\"replace\",\"path\":\"/spec/suspend\",\"value\":true}]")),
            PatchKind.Merge => MergePatch.Apply(document, patch as JsonObject
                ?? throw ApiErrors.BadRequest(
                    "error decoding patch: a merge patch is an object, such as {\"spec\":{\"suspend\":true}}")),
            PatchKind.Apply => throw new ArgumentOutOfRangeException(nameof(kind), kind, "use FieldManager.Apply"),
            _ when resource.Custom is not null => throw ApiErrors.UnsupportedMediaType(
                "the body of the request was in an unknown format - accepted media types include:"
                    + " application/json-patch+json, application/merge-patch+json, application/apply-patch+yaml; a"
                    + " strategic merge patch needs merge keys, which custom kinds do not have"),
            _ => StrategicMergePatch.Apply(document, patch as JsonObject
                ?? throw ApiErrors.BadRequest("error decoding patch: a strategic merge patch is an object, such as"
                    + " {\"spec\":{\"suspend\":true}}"), SchemaCatalog.BuiltIn.Of(resource)),
        };
}
