using System.Text.Json.Nodes;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.FieldManagement;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Patches;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Conversion;
using ControlPlane.ApiServer.Storage;
using ControlPlane.ApiServer.Telemetry;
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
    AdmissionChain admission,
    ResourceKey key,
    string? subresource,
    WriteRequest options,
    Func<JsonObject, JsonObject> change) : Write(admission, options.Warnings)
{
    private Record? _record;
    private ResourceObject? _result;

    /// <summary>The object after the write.</summary>
    public ResourceObject Updated => _result!.At(Revision > 0 ? Revision : _record!.Modified.Value);

    public WriteRequest Request => options;

    public override bool IsRenewal => KindTable.RulesOf(key.Resource).IsRenewed;

    // Renewals are too frequent for another lookup.
    public override ResourceKey? StoredKey => IsRenewal ? null : key;

    /// <summary>Whether this writes observed state instead of desired state.</summary>
    public bool IsReport => subresource == "status" || IsRenewal;

    // Set by patches.
    private JsonNode? Patch { get; init; }

    private bool CanOmitSpec { get; init; }

    /// <summary>Creates an update that applies a patch.</summary>
    public static Update Of(
        AdmissionChain admission,
        ResourceKey key,
        string? subresource,
        PatchKind kind,
        JsonNode patch,
        WriteRequest options) =>
        new(admission, key, subresource, options,
            existing => Api.Patches.Patch.Apply(kind, existing, patch, key.Resource))
        {
            Patch = patch,
            // A status patch cannot change the spec, which is most of a pod, so it need not be copied and validated.
            // Custom resource schemas can validate across the whole object, so they need it.
            CanOmitSpec = subresource == "status" && key.Resource.Custom is null
                && kind != PatchKind.Json && patch is JsonObject members
                && members.All(member => member.Key is "metadata" or "status" or "apiVersion" or "kind"),
        };

    public override ApiException ConflictError() => ApiErrors.StaleConflict(key.Resource, key.Name);

    protected internal override AdmissionRequest Build(StoreView view)
    {
        if (key.Resource.Custom is not null)
        {
            key = key with { Resource = Context.Kinds.Find(key.Resource, view).Resource };
        }

        _record = InRequestVersion(Context.Require(view, key), view, key.Resource);
        var existing = StoredObjects.ToDocument(_record);
        existing.Metadata()["resourceVersion"] = _record.Modified.ToString();
        var target = new AdmissionTarget(key.Resource, subresource, AdmissionOperation.Update);
        var isWithoutSpec = CanOmitSpec && Admission.AllowsFastPath(view, target);
        var draft = new Draft(target, options, view)
        {
            Namespace = key.Namespace,
            PathName = key.Name,
            Object = isWithoutSpec ? ChangeWithoutSpec(existing) : change(existing),
            OldObject = existing,
            OldRevision = _record.Modified.Value,
            DryRun = options.DryRun,
            Patch = Patch,
            IsWithoutSpec = isWithoutSpec,
        };
        RemovedFields.Apply(Context, draft);
        WriteSteps.Build(Context, draft);
        return draft;
    }

    protected internal override void Validate(AdmissionRequest request) =>
        WriteSteps.ValidateUpdate(Context, (Draft)request);

    protected internal override Transaction? Commit(AdmissionRequest request)
    {
        var record = _record!;
        var document = request.Object!;
        var existing = request.OldObject!;
        request.IsRemoval = Deletion.IsGone(document, key.Resource);
        Admission.Commit(request);
        ((Draft)request).RestoreSpelling();
        if (!options.DryRun) WriteTraces.Annotate(document, existing, Context.Time);
        var stored = Encode(document, key.Resource);
        _result = WriteSteps.ToObject(document, stored, key.Resource);
        if (request.IsRemoval) return Transaction.DeleteIf(record.Key, record.Modified);
        if (CustomKind.Of(key.Resource) is { } custom && request.View.Get(record.Key.Span) is { } unconverted)
        {
            // The change may be in fields that the storage version lacks.
            if (stored.AsSpan().SequenceEqual(unconverted.Value.Span)) return null;
            // Rewriting an object unchanged is how users migrate it to a new storage version.
            if (!ConversionWebhooks.HasVersion(unconverted, custom.StoredAs))
            {
                return Transaction.PutIf(record.Key, record.Modified, stored);
            }
        }

        // A no-op write creates no revision and no event.
        if (stored.AsSpan().SequenceEqual(record.Value.Span)) return null;
        if (FieldManager.AreEquivalent(document, existing))
        {
            // Only field order, empty values or managers' times differ, so respond with the stored object.
            _result = WriteSteps.ToObject(StoredObjects.ToDocument(record), record.Value.ToArray(), key.Resource);
            return null;
        }

        return Transaction.PutIf(record.Key, record.Modified, stored);
    }

    private JsonObject ChangeWithoutSpec(JsonObject existing)
    {
        if (existing["spec"] is not { } spec) return change(existing);
        // Detach the spec while the rest is cloned.
        existing["spec"] = new JsonObject();
        try
        {
            return change(existing);
        }
        finally
        {
            existing["spec"] = spec;
        }
    }
}
