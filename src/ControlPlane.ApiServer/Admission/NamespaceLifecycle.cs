using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Rejects creates in a namespace that is missing or terminating.</summary>
internal sealed class NamespaceLifecycle : AdmissionPlugin
{
    /// <summary>The namespaces that a server creates at startup if they are missing.</summary>
    public static readonly IReadOnlyList<string> System = ["default", "kube-system", "kube-public", "kube-node-lease"];

    public override bool Handles(in AdmissionTarget target) => target.CreatesObject;

    /// <exception cref="ApiException">404 when the namespace does not exist, 403 when it is terminating.</exception>
    public override void Mutate(AdmissionRequest request)
    {
        if (!request.Resource.IsNamespaced) return;
        var record = request.NamespaceRecord ?? throw ApiErrors.NotFound(Namespace.Resource, request.Namespace ?? "");
        // Skip parsing when the bytes show that the namespace is not terminating, which is the common case.
        var stored = record.Value.Span;
        if (stored.IndexOf("\"deletionTimestamp\""u8) < 0 && stored.IndexOf("\"Terminating\""u8) < 0) return;
        var document = StoredObjects.ToDocument(record);
        if (document.Metadata()["deletionTimestamp"] is null
            && document.Text("status", "phase") != NamespacePhase.Terminating)
        {
            return;
        }

        throw ApiErrors.NamespaceTerminating(request.Resource, request.Name, request.Namespace!);
    }

    // Otherwise an object created during the namespace's deletion would be orphaned. This also makes the create see
    // the namespace's current labels and quotas.
    public override void Commit(AdmissionRequest request)
    {
        if (request.NamespaceRecord is { } record) request.Include(Replacement.Unchanged(record));
    }
}
