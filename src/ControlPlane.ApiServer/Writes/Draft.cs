using System.Text.Json.Nodes;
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

    public override void Normalize() => WriteSteps.Renormalize(this);
}
