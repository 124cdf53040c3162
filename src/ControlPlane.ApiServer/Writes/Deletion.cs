using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Rules;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <param name="Object">The deleted or terminating object.</param>
/// <param name="IsGone">False if finalizers or a grace period delay its removal.</param>
internal readonly record struct DeleteResult(ResourceObject Object, bool IsGone);

/// <summary>
/// Deletes an object, or sets its deletionTimestamp if finalizers or a grace period delay its removal.
/// </summary>
internal class Deletion(AdmissionChain admission, ResourceKey key, DeleteRequest options)
    : Write(admission, options.Warnings)
{
    private const string ForegroundFinalizer = "foregroundDeletion";
    private const string OrphanFinalizer = "orphan";

    private readonly KindRules _rules = KindTable.RulesOf(key.Resource);

    private Record? _record;
    private JsonObject _document = [];
    private bool _isGone;

    public override ResourceKey? StoredKey => key;

    protected DeleteRequest Options => options;

    protected ResourceKey Key => key;

    public DeleteResult Result
    {
        get
        {
            var revision = Revision > 0 ? Revision : _record!.Modified.Value;
            return new DeleteResult(
                WriteSteps.ToObject(_document, WriteSteps.Encode(_document, key.Resource), key.Resource).At(revision),
                _isGone);
        }
    }

    /// <summary>Returns whether an object is terminating and has no finalizers or grace period left.</summary>
    public static bool IsGone(JsonObject document, ResourceDescriptor resource)
    {
        var metadata = document.Metadata();
        if (metadata["deletionTimestamp"] is null || metadata.Texts("finalizers").Count > 0) return false;
        return !KindTable.RulesOf(resource).IsHeld(document);
    }

    public override ApiException ConflictError() => ApiErrors.StaleConflict(key.Resource, key.Name);

    protected internal override AdmissionRequest Build(StoreView view)
    {
        if (key.Resource.Custom is not null)
        {
            // The conversion strategy may have changed since the caller resolved the resource.
            key = key with { Resource = Context.Kinds.Find(key.Resource, view).Resource };
        }

        _rules.AdmitDeletion(key);
        if (options.Propagation is null && _rules.DeletionWarning is { } warning) options.Warnings.Add(warning);
        _record = view.Get(ObjectKeys.Of(key)) ?? throw ApiErrors.NotFound(key.Resource, key.Name);
        _document = Context.Values.Check(key.Resource, _record) is { } whole
            ? StoredObjects.ToDocument(InRequestVersion(whole, view, key.Resource))
            : Placeholder();
        return new DeleteDraft(key.Resource, options, view)
        {
            Namespace = key.Namespace,
            PathName = key.Name,
            OldObject = _document,
            OldRevision = _record.Modified.Value,
            DryRun = options.DryRun,
        };
    }

    protected internal override void Validate(AdmissionRequest request) => RequirePreconditions();

    protected internal override Transaction? Commit(AdmissionRequest request)
    {
        var record = _record!;
        request.IsRemoval = _isGone = Admit(request.View, record, _document) && MarkTerminating();
        if (_isGone)
        {
            Admission.Commit(request);
            return Transaction.DeleteIf(record.Key, record.Modified);
        }

        var stored = Encode(_document, key.Resource);
        return stored.AsSpan().SequenceEqual(record.Value.Span)
            ? null
            : Transaction.PutIf(record.Key, record.Modified, stored);
    }

    /// <summary>Admits the delete before the object is marked as terminating. May modify the document.</summary>
    /// <returns>False to store the changes without deleting the object.</returns>
    /// <exception cref="ApiException">The delete is rejected.</exception>
    protected virtual bool Admit(StoreView view, Record record, JsonObject document) => true;

    // A placeholder for a corrupt value, so that the object can still be deleted.
    private JsonObject Placeholder()
    {
        var metadata = new JsonObject { ["name"] = key.Name };
        if (key.Namespace is not null) metadata["namespace"] = key.Namespace;
        return new JsonObject
        {
            ["apiVersion"] = key.Resource.Kind.ApiVersion,
            ["kind"] = key.Resource.Kind.Kind,
            ["metadata"] = metadata,
        };
    }

    private void RequirePreconditions()
    {
        var uid = _document.Metadata().Text("uid");
        if (options.Uid is { } expectedUid && expectedUid != uid)
        {
            throw ApiErrors.PreconditionFailed(key.Resource.Kind, key.Name,
                $"the UID in the precondition ({expectedUid}) does not match the UID in record ({uid}). The object"
                    + " might have been deleted and then recreated");
        }

        if (options.ResourceVersion is not { } version || version == _record!.Modified.ToString()) return;
        throw ApiErrors.PreconditionFailed(
            key.Resource.Kind, key.Name, $"the ResourceVersion in the precondition ({version})"
            + $" does not match the ResourceVersion in record ({_record.Modified}). The object might have"
                + " been modified");
    }

    // Marks the document as terminating. Returns true if it can be removed now.
    private bool MarkTerminating()
    {
        var metadata = _document.Metadata();
        SetPropagationFinalizers(metadata);
        var grace = _rules.GraceSecondsOf(_document, options.GracePeriodSeconds);
        if (metadata["deletionTimestamp"] is null)
        {
            metadata["deletionTimestamp"] = Timestamps.Format(Saturating.Add(
                Context.Now, Saturating.Seconds(grace)));
            _rules.MarkDeleted(_document, grace);
            if (metadata.Number("generation") is > 0 and { } generation) metadata["generation"] = generation + 1;
        }
        else if (metadata.Number("deletionGracePeriodSeconds") is { } previous && grace < previous)
        {
            // The grace period can be shortened but not extended.
            metadata.TryGetTime(out var marked, "deletionTimestamp");
            metadata["deletionTimestamp"] = Timestamps.Format(Saturating.Add(
                marked, Saturating.Seconds(grace - previous)));
            metadata["deletionGracePeriodSeconds"] = grace;
        }

        return IsGone(_document, key.Resource);
    }

    private void SetPropagationFinalizers(JsonObject metadata)
    {
        var finalizers = metadata.Texts("finalizers");
        // Without an explicit policy, keep the one from an earlier delete.
        if (options.Propagation is null && (finalizers.Contains(ForegroundFinalizer)
            || finalizers.Contains(OrphanFinalizer)))
        {
            return;
        }

        var propagation = options.Propagation
            ?? (_rules.LeavesDependents ? DeletePropagation.Orphan : DeletePropagation.Background);
        var wanted = propagation switch
        {
            DeletePropagation.Foreground => ForegroundFinalizer,
            DeletePropagation.Orphan => OrphanFinalizer,
            _ => null,
        };
        finalizers.RemoveAll(finalizer => finalizer is ForegroundFinalizer or OrphanFinalizer && finalizer != wanted);
        if (wanted is not null && !finalizers.Contains(wanted)) finalizers.Add(wanted);
        metadata.SetTexts("finalizers", finalizers);
    }
}
