using System.Text.Json.Nodes;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Resources;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>
/// Updates an object or a subresource with compare-and-swap. Without a resourceVersion the update is retried on top of
/// concurrent writes; with one it fails with a conflict.
/// </summary>
/// <param name="change">
/// Receives the current object, including its resourceVersion, and returns the desired one as a new document.
/// </param>
internal sealed class Update(
    PipelineContext context,
    ResourceKey key,
    string? subresource,
    WriteRequest request,
    Func<JsonObject, JsonObject> change) : Write(request.Warnings)
{
    private Record? _record;
    private ResourceObject? _result;

    /// <summary>The object after the write.</summary>
    public ResourceObject Updated => _result!.At(Revision > 0 ? Revision : _record!.Modified.Value);

    public WriteRequest Request => request;

    public override bool IsRenewal => KindTable.RulesOf(key.Resource).IsRenewed;

    /// <summary>Whether this writes observed state instead of desired state.</summary>
    public bool IsReport => subresource == "status" || IsRenewal;

    // Set by patches.
    private JsonNode? Patch { get; init; }

    private bool IsWithoutSpec { get; init; }

    /// <summary>Creates an update that applies a patch.</summary>
    public static Update Of(
        PipelineContext context,
        ResourceKey key,
        string? subresource,
        PatchKind kind,
        JsonNode patch,
        WriteRequest request)
    {
        // A status patch cannot change the spec, which is most of a pod, so skip copying and validating it. Custom
        // resource schemas can validate across the whole object, so they need it.
        var isWithoutSpec = subresource == "status" && key.Resource.Custom is null
            && kind != PatchKind.Json && patch is JsonObject members
            && members.All(member => member.Key is "metadata" or "status" or "apiVersion" or "kind");
        return new Update(context, key, subresource, request, Apply) { Patch = patch, IsWithoutSpec = isWithoutSpec };

        JsonObject Apply(JsonObject existing)
        {
            if (!isWithoutSpec || existing["spec"] is not { } spec)
            {
                return Api.Patches.Patch.Apply(kind, existing, patch, key.Resource);
            }

            // Detach the spec while the rest is cloned.
            existing["spec"] = new JsonObject();
            try
            {
                return Api.Patches.Patch.Apply(kind, existing, patch, key.Resource);
            }
            finally
            {
                existing["spec"] = spec;
            }
        }
    }

    public override ApiException ConflictError() => ApiErrors.StaleConflict(key.Resource, key.Name);

    protected override Transaction? BuildTransaction(StoreView view)
    {
        if (key.Resource.Custom is not null)
        {
            key = key with { Resource = context.Kinds.Find(key.Resource, view).Resource };
        }

        _record = context.Require(view, key);
        var existing = StoredObjects.ToDocument(_record);
        existing.Metadata()["resourceVersion"] = _record.Modified.ToString();
        var draft = new Draft(key.Resource, change(existing), request)
        {
            Namespace = key.Namespace,
            Name = key.Name,
            Existing = existing,
            Subresource = subresource,
            Patch = Patch,
            IsWithoutSpec = IsWithoutSpec,
        };
        var stored = WriteSteps.Run(context, draft, view);
        _result = WriteSteps.ToObject(draft.Document, stored, key.Resource);
        var isGone = Deletion.IsGone(draft.Document, key.Resource);
        var charges = QuotaAdmission.Charge(
            context.Values, view, key.Resource, key.Namespace, existing, isGone ? null : draft.Document);
        var counts = KindTable.RulesOf(key.Resource).CountsItsNamespace;
        if (counts && !JsonNode.DeepEquals(existing["spec"], draft.Document["spec"]))
        {
            // Touch the namespace, so that concurrent creates that were admitted under the old limits are retried.
            var namespaceRecord = NamespaceLifecycle.Find(view, key.Resource, key.Namespace)!;
            charges = [.. charges, Replacement.Touching(namespaceRecord)];
        }

        LockKey = charges.Count > 0 || counts ? key.Namespace : null;
        if (draft.Condition is not null) LockKey = ServiceAdmission.LockKey;
        if (request.DryRun) return null;
        if (isGone) return Transaction.DeleteIf(_record.Key, _record.Modified).With(charges);
        // A no-op write creates no revision and no event.
        if (stored.AsSpan().SequenceEqual(_record.Value.Span)) return null;
        if (JsonNode.DeepEquals(draft.Document["status"], existing["status"])
            && JsonNode.DeepEquals(draft.Document, existing))
        {
            // Only field order or empty values differ, so respond with the stored object.
            _result = WriteSteps.ToObject(StoredObjects.ToDocument(_record), _record.Value.ToArray(), key.Resource);
            return null;
        }

        var put = Transaction.PutIf(_record.Key, _record.Modified, stored);
        if (draft.Condition is { } condition) put = put with { Compares = put.Compares.Add(condition) };
        return put.With(charges);
    }
}
