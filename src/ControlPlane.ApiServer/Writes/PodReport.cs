using System.Runtime.InteropServices;
using System.Text.Json;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Patches;
using ControlPlane.Api.Schemas;
using ControlPlane.ApiServer.Admission;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.Store.Commands;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>A pod status patch that is committed in a batch. It is validated like any other patch.</summary>
/// <param name="patch">A JSON object without duplicate keys.</param>
internal sealed class PodReport(AdmissionChain admission, ResourceKey pod, JsonElement patch, Caller caller)
    : Write(admission, [])
{
    public override ApiException ConflictError() => ApiErrors.StaleConflict(pod.Resource, pod.Name);

    // The general path.
    private Update Update => field ??= Update.Of(Admission, pod, "status", PatchKind.StrategicMerge,
        DocumentReader.ParsePatch(JsonMarshal.GetRawUtf8Value(patch)),
        new(caller, FieldValidation.Strict, DryRun: false, Warnings) { Tracking = TrackingMode.Unchanged });

    protected override bool TryFastPath(StoreView view, out Transaction? transaction)
    {
        transaction = null;
        var record = Context.Require(view, pod);
        if (NodeScope.Of(caller) is { } scope) NodeRestriction.CheckBound(scope, pod, record);
        if (!Admission.AllowsFastPath(view, new(pod.Resource, "status", AdmissionOperation.Update))
            || Splice(record.Value) is not { } stored)
        {
            return false;
        }

        if (!record.Value.Span.SequenceEqual(stored))
        {
            transaction = Transaction.PutIf(record.Key, record.Modified, stored);
        }

        return true;
    }

    protected internal override AdmissionRequest Build(StoreView view) => Update.Build(view);

    protected internal override void Validate(AdmissionRequest request) => Update.Validate(request);

    protected internal override Transaction? Commit(AdmissionRequest request)
    {
        var transaction = Update.Commit(request);
        // A pod that terminates changes its namespace's quota usage. That write needs the lock, so the agent must
        // resend it separately.
        return request.LockKey is null ? transaction : throw ConflictError();
    }

    /// <summary>The fast path: merges a patch of only the UID and a plain status into the stored bytes.</summary>
    /// <returns>
    /// Null for other patches, for terminated or terminating pods, and if the patch might be rejected.
    /// </returns>
    private byte[]? Splice(ReadOnlyMemory<byte> stored)
    {
        var isPlain = patch.GetPropertyCount() == 2
            && patch.TryGetProperty("metadata"u8, out var metadata)
            && metadata.TextOrNull("uid") == MetadataReader.Uid(stored.Span) && metadata.GetPropertyCount() == 1;
        if (!isPlain || !patch.TryGetProperty("status"u8, out var status)) return null;
        var sent = JsonMarshal.GetRawUtf8Value(status);
        if (!PodStatusValidation.IsValidPatch(status)) return null;
        return stored.Length + sent.Length < WriteSteps.SplicedSizeMax && sent.IndexOf("qosClass"u8) < 0
            && !MayHaveEnded(sent) && !MayHaveEnded(stored.Span) && stored.Span.IndexOf("deletionTimestamp"u8) < 0
            ? PlainStatusMerge.TryApply(pod.Resource, stored, status)
            : null;
    }

    private static bool MayHaveEnded(ReadOnlySpan<byte> json) =>
        json.IndexOf("\"Succeeded\""u8) >= 0 || json.IndexOf("\"Failed\""u8) >= 0;
}
