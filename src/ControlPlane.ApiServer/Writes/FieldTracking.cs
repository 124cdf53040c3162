using System.Text.Json.Nodes;
using ControlPlane.Api.FieldManagement;
using ControlPlane.ApiServer.Authentication;

namespace ControlPlane.ApiServer.Writes;

/// <summary>What a write does to <c>metadata.managedFields</c>.</summary>
internal enum TrackingMode
{
    /// <summary>The writer comes to own the fields that it changes.</summary>
    Update,

    /// <summary>The stored entries stay as they are.</summary>
    Unchanged,

    /// <summary>The document already has its final entries, as after an apply.</summary>
    Recorded,
}

/// <summary>Decides which writes are recorded in <c>managedFields</c>, and under which name (ADR 54).</summary>
internal static class FieldTracking
{
    private const string Entries = "managedFields";

    private const string AgentName = "controlplane-agent";

    /// <summary>Returns the request's field manager.</summary>
    public static FieldManager ManagerOf(
        this WriteRequest request, ResourceDescriptor resource, string? subresource, DateTimeOffset now) =>
        new(resource, subresource, request.FieldManager ?? NameOf(request), now);

    /// <summary>
    /// Removes the entries that a merge patch has only copied, so that they are not cleaned and parsed again.
    /// </summary>
    public static void RemoveCopied(Draft draft)
    {
        if (draft.Patch is JsonObject patch && patch.At("metadata", Entries) is null)
        {
            draft.Document.Metadata().Remove(Entries);
        }
    }

    /// <summary>
    /// Sets the entries of a defaulted document. This precedes admission, so the writer does not own what admission
    /// adds.
    /// </summary>
    public static void Record(Draft draft, DateTimeOffset now)
    {
        var request = draft.Request;
        if (request.Tracking == TrackingMode.Recorded) return;
        if (request.Tracking == TrackingMode.Update && !IsUntracked(draft))
        {
            request.ManagerOf(draft.Resource, draft.Subresource, now)
                .Update(draft.OldObject, draft.Document, request.Warnings);
        }
        else if (draft.OldObject.At("metadata", Entries) is { } stored)
        {
            draft.Document.Metadata()[Entries] = stored.DeepClone();
        }
        else draft.Document.Metadata().Remove(Entries);
    }

    /// <summary>Removes the entries of an object that is too large with them, unless an applier needs them.</summary>
    /// <returns>Whether the document changed.</returns>
    public static bool TryDiscard(JsonObject document) =>
        document.Items("metadata", Entries).All(entry => entry.Text("operation") != "Apply")
        && document.Metadata().Remove(Entries);

    // Most writes in a large cluster are of these sorts.
    private static bool IsUntracked(Draft draft)
    {
        var request = draft.Request;
        var isNew = draft.OldObject is null;
        var isServer = ReferenceEquals(request.Caller, Caller.Server);
        if (isServer && isNew && request.FieldManager is null) return true;
        var isFrequent = draft.Resource is { Custom: null, Plural: "pods" or "leases" or "events" }
            && (isNew || draft.Subresource == "status");
        return isFrequent && (isServer || request.UserAgent == AgentName || request.Caller.IsIn(Caller.Nodes));
    }

    // The product name in the User-Agent, such as kubectl in "kubectl/v1.34.0 (linux/amd64)".
    private static string NameOf(WriteRequest request)
    {
        if (request.UserAgent is null) return "controlplane";
        var product = request.UserAgent.AsSpan();
        if (product.IndexOf('/') is >= 0 and var slash) product = product[..slash];
        var name = product[..Math.Min(product.Length, FieldManager.NameSizeBytesMax)].ToString();
        return name.Length > 0 && FieldManager.IsValidName(name) ? name : "unknown";
    }
}
