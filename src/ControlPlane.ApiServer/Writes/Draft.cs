using System.Text.Json.Nodes;
using ControlPlane.Api.Rules;
using ControlPlane.ApiServer.Admission;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Writes;

/// <summary>An attempt to create or update an object, with the context that <see cref="WriteSteps"/> need.</summary>
internal sealed class Draft(AdmissionTarget target, WriteRequest request, StoreView view)
    : AdmissionRequest(target, request.Caller, view, request.Warnings)
{
    /// <summary>The new object, which the steps modify.</summary>
    public JsonObject Document => Object!;

    public WriteRequest Request => request;

    /// <summary>The patch that produced the document, or null if the whole document was sent.</summary>
    public JsonNode? Patch { get; init; }

    /// <summary>True for a status patch on the fast path: the spec is omitted and the stored one is kept.</summary>
    public bool IsWithoutSpec { get; init; }

    /// <summary>Null unless the spec is stored as written.</summary>
    public WrittenSpec? Written { get; set; }

    /// <summary>The spec of the old object before it was normalized, if it may be stored as written.</summary>
    public JsonNode? StoredSpec { get; set; }

    /// <summary>Undoes the normalization of both specs. Call it after admission.</summary>
    public void RestoreSpelling()
    {
        if (Written is null) return;
        Written.RestoreIn(Document);
        OldObject?["spec"] = StoredSpec;
    }

    public override void Normalize() => WriteSteps.Renormalize(this);
}
