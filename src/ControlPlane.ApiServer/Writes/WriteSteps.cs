using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Rules;
using ControlPlane.Api.Schemas;
using ControlPlane.Api.Views;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Writes;

/// <summary>
/// The ordered steps that every document goes through before it is stored. Any step can reject it with an
/// <see cref="ApiException"/>.
/// </summary>
internal static class WriteSteps
{
    /// <summary>
    /// The largest object that a fast path handles. Larger ones take the general path, which enforces the size limit.
    /// </summary>
    public const int SplicedSizeMax = 256 * 1024;

    // etcd's limit, so that data can move between our store and etcd.
    private const int StoredSizeMax = 1536 * 1024;

    // With 27^5 suffixes, a few attempts are enough to find a free name.
    private const int GeneratedNamesMax = 8;

    // With its suffix, a generated name fits a label value.
    private const int GeneratedPrefixLengthMax = 58;

    /// <summary>Prunes and defaults a new document, generates its name and records its field manager.</summary>
    public static void Build(PipelineContext context, Draft draft)
    {
        DocumentReader.RequireKind(draft.Document, draft.Resource.Kind);
        RequireMatchingName(draft);
        FieldTracking.RemoveCopied(draft);
        var sent = SpecToKeep(draft);
        Clean(draft);
        Default(context, draft);
        if (sent is not null) draft.Written = new(draft.Resource, sent, draft.Document["spec"], draft.Warnings);
        if (draft.OldObject is null) RemoveServerMetadata(draft.Document.Metadata());
        FieldTracking.Record(draft, context.Now);
    }

    /// <summary>Prunes and defaults a document that an external service has changed.</summary>
    public static void Renormalize(Draft draft)
    {
        DocumentReader.RequireKind(draft.Document, draft.Resource.Kind);
        RequireMatchingName(draft);
        if (CustomKind.Of(draft.Resource) is { } custom)
        {
            custom.Clean(draft.Document, null, FieldValidation.Ignore, [], []);
        }
        else DocumentReader.Clean(draft.Document, draft.Resource, FieldValidation.Ignore, [], []);
        CanonicalForm.Apply(draft.Document, draft.Resource);
        KindTable.RulesOf(draft.Resource).Default(draft.Document);
    }

    /// <summary>Sets the server-managed fields of a new object and validates it.</summary>
    public static void ValidateCreate(PipelineContext context, Draft draft, string uid)
    {
        SetCreateMetadata(context, draft.Document.Metadata(), uid);
        KindTable.RulesOf(draft.Resource).PrepareForCreate(draft.Document, new(context.Now, uid, draft.Caller.Name));
        DeriveConditions(draft);
        Validate(draft);
    }

    /// <summary>Checks an update's preconditions, restores the fields that it cannot change and validates it.</summary>
    public static void ValidateUpdate(PipelineContext context, Draft draft)
    {
        var metadata = draft.Document.Metadata();
        var existing = draft.OldObject!;
        RequirePreconditions(metadata, existing.Metadata(), draft);
        CarryOverMetadata(metadata, existing.Metadata());
        var writer = new WriteContext(context.Now, metadata.Text("uid"), draft.Caller.Name);
        KindTable.RulesOf(draft.Resource).PrepareForUpdate(draft.Document, existing, draft.Subresource, writer);
        DeriveConditions(draft);
        Validate(draft);
    }

    /// <summary>Encodes a document for storage. A custom object may gain defaults.</summary>
    /// <exception cref="ApiException">413 if the object is too large.</exception>
    public static byte[] Encode(JsonObject document, ResourceDescriptor resource)
    {
        var bytes = resource.Custom is null ? VersionConversion.Encode(document, resource)
            : StoredForm.Encode(WithStorageDefaults(document, resource));
        if (bytes.Length <= StoredSizeMax) return bytes;
        if (FieldTracking.TryDiscard(document)) return Encode(document, resource);
        throw ApiErrors.TooLarge($"{resource.Kind.Kind} \"{document.Metadata().Text("name")}\" is too large:"
            + $" {bytes.Length} bytes as stored, the limit is {StoredSizeMax}; split it up, or keep bulk"
                + " data elsewhere");
    }

    /// <summary>
    /// Creates a write's result, without a revision yet. A write holds this while it waits for the commit, because the
    /// parsed document is much larger.
    /// </summary>
    public static ResourceObject ToObject(JsonObject document, byte[] stored, ResourceDescriptor resource)
    {
        var metadata = document.Metadata();
        if (VersionConversion.NeedsConversion(resource))
        {
            // Without a webhook, the fields that a custom resource's storage version lacks are not stored.
            stored = CustomKind.Of(resource) is { ConversionWebhook: null }
                ? VersionConversion.Convert(stored, resource) : StoredForm.Encode(document);
        }

        var @namespace = resource.IsNamespaced ? metadata.Text("namespace") : null;
        return new ResourceObject(resource, @namespace, metadata.Text("name"), metadata.Text("uid"), 0, stored);
    }

    /// <summary>Returns the result with its revision.</summary>
    /// <param name="revision">0 for a dry-run create, which has none.</param>
    public static ResourceObject At(this ResourceObject result, long revision) =>
        revision > 0 ? ResourceObject.FromStored(result.Key, result.Uid, revision, result.Content) : result;

    // Kubernetes applies these at each read. The request's defaults are not enough: it may use another version, a
    // create drops the status, and an update restores the spec or the status.
    private static JsonObject WithStorageDefaults(JsonObject document, ResourceDescriptor resource)
    {
        var storage = CustomKind.Of(VersionConversion.StoredAs(resource))!;
        var stored = VersionConversion.NeedsConversion(resource) ? storage.Convert(document) : document;
        storage.FillIn(stored);
        return stored;
    }

    // The document's namespace and name must match the request's.
    private static void RequireMatchingName(Draft draft)
    {
        var metadata = draft.Document.Metadata();
        if (!draft.Resource.IsNamespaced)
        {
            metadata.Remove("namespace");
        }
        else
        {
            if (metadata.Text("namespace") is { Length: > 0 } given && given != draft.Namespace)
            {
                throw ApiErrors.BadRequest("the namespace of the provided object does not match the namespace sent"
                    + " on the request");
            }

            metadata["namespace"] = draft.Namespace;
        }

        if (draft.PathName is null) return;
        if (metadata.Text("name") is { Length: > 0 } name && name != draft.PathName)
        {
            throw ApiErrors.BadRequest($"the name of the object ({name}) does not match the name on the URL"
                + $" ({draft.PathName})");
        }

        metadata["name"] = draft.PathName;
    }

    // Checks field types and handles unknown fields.
    private static void Clean(Draft draft)
    {
        var request = draft.Request;
        if (CustomKind.Of(draft.Resource) is { } custom)
        {
            custom.Clean(
                draft.Document, draft.Patch, request.Validation, [.. request.DuplicateKeys], request.Warnings);
        }
        else if (draft.Patch is { } patch)
        {
            DocumentReader.CleanPatched(draft.Document, draft.Resource, patch, request.Validation, request.Warnings);
        }
        else DocumentReader.Clean(
            draft.Document, draft.Resource, request.Validation, [.. request.DuplicateKeys], request.Warnings);
    }

    private static void Default(PipelineContext context, Draft draft)
    {
        var rules = KindTable.RulesOf(draft.Resource);
        CanonicalForm.Apply(draft.Document, draft.Resource);
        if (!draft.IsWithoutSpec) rules.Default(draft.Document);
        // Normalize the stored object too, so that a form written by an earlier release does not count as a change. A
        // status write keeps the stored spec as it is.
        if (draft is { OldObject: { } existing, Subresource: not "status", Resource.Custom: null })
        {
            NormalizeStored(draft, existing);
        }

        var metadata = draft.Document.Metadata();
        MetadataValidation.RemoveDuplicateOwners(metadata, draft.Request.Warnings);
        if (draft.OldObject is not null || metadata.Text("name").Length > 0) return;
        if (metadata.Text("generateName") is not { Length: > 0 } prefix) return;
        for (var attempt = 0; attempt < GeneratedNamesMax; attempt++)
        {
            var name = prefix[..Math.Min(prefix.Length, GeneratedPrefixLengthMax)] + context.Ids.NewNameSuffix();
            metadata["name"] = name;
            if (draft.View.Find(draft.Resource, draft.Namespace, name) is null) return;
        }
    }

    private static void NormalizeStored(Draft draft, JsonObject existing)
    {
        var rules = KindTable.RulesOf(draft.Resource);
        if (WrittenSpec.AppliesTo(draft.Resource))
        {
            draft.StoredSpec = existing["spec"]?.DeepClone();
            WrittenSpec.Normalize(existing, draft.Resource, rules);
            return;
        }

        CanonicalForm.Apply(existing, draft.Resource);
        rules.Default(existing);
    }

    private static JsonObject? SpecToKeep(Draft draft)
    {
        if (draft.Subresource is not null || !WrittenSpec.AppliesTo(draft.Resource)) return null;
        return draft.Document["spec"]?.DeepClone() as JsonObject;
    }

    private static void DeriveConditions(Draft draft) =>
        KindTable.RulesOf(draft.Resource).DeriveConditions(draft.Document, draft.OldObject);

    private static void Validate(Draft draft)
    {
        var document = draft.Document;
        var resource = draft.Resource;
        var errors = ObjectValidation.Validate(document, draft.OldObject, resource, draft.Subresource);
        if (errors.Any) throw ApiErrors.Invalid(resource.Kind, document.Metadata().Text("name"), errors);
    }

    private static void SetCreateMetadata(PipelineContext context, JsonObject metadata, string uid)
    {
        if (metadata.Text("resourceVersion").Length > 0)
        {
            throw ApiErrors.BadRequest("resourceVersion should not be set on objects to be created");
        }

        metadata["uid"] = uid;
        metadata["creationTimestamp"] = Timestamps.Format(context.Now);
        // Again, since admission may have added them.
        RemoveServerMetadata(metadata);
    }

    private static void RemoveServerMetadata(JsonObject metadata)
    {
        foreach (var name in (ReadOnlySpan<string>)
            ["deletionTimestamp", "deletionGracePeriodSeconds", "selfLink", "generation"])
        {
            metadata.Remove(name);
        }
    }

    // Checks the resourceVersion and UID preconditions, and removes the resourceVersion from both documents.
    private static void RequirePreconditions(JsonObject metadata, JsonObject existing, Draft draft)
    {
        var expected = metadata.Text("resourceVersion");
        var actual = existing.Text("resourceVersion");
        metadata.Remove("resourceVersion");
        existing.Remove("resourceVersion");
        var name = existing.Text("name");
        if (expected.Length > 0 && !RevisionNumber.TryParse(expected, out _))
        {
            var errors = new FieldErrors();
            errors.Invalid(
                "metadata.resourceVersion", $"\"{expected}\"", "must be the number that the server gave out");
            throw ApiErrors.Invalid(draft.Resource.Kind, name, errors);
        }

        // "0" is unconditional, like an empty value.
        if (expected.Length > 0 && expected != "0" && expected != actual)
        {
            throw ApiErrors.StaleConflict(draft.Resource, name);
        }

        var uid = metadata.Text("uid");
        var actualUid = existing.Text("uid");
        // In a patch of the main resource, a different UID is an attempt to change it, which validation rejects.
        if (uid.Length == 0 || uid == actualUid || draft is { Patch: not null, Subresource: null }) return;
        throw ApiErrors.Conflict(
            draft.Resource, name, $"Precondition failed: UID in precondition: {uid}, UID in object meta: {actualUid}");
    }

    // Copies omitted and server-managed metadata from the existing object.
    private static void CarryOverMetadata(JsonObject updated, JsonObject existing)
    {
        foreach (var name in (ReadOnlySpan<string>)
            ["uid", "deletionTimestamp", "deletionGracePeriodSeconds"])
        {
            if (updated[name] is null && existing[name] is { } value) updated[name] = value.DeepClone();
        }

        if (existing["creationTimestamp"] is not null) updated.Restore("creationTimestamp", existing);
        if (existing["generation"] is { } generation) updated["generation"] = generation.DeepClone();
        else updated.Remove("generation");
        updated.Remove("selfLink");
    }
}
