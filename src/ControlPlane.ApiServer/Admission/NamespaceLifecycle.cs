using ControlPlane.Api.Documents;
using ControlPlane.Api.Errors;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Resources;
using ControlPlane.Api.Views;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>Rejects creates in a namespace that is missing or terminating.</summary>
internal static class NamespaceLifecycle
{
    /// <summary>The namespaces that a server creates at startup if they are missing.</summary>
    public static readonly IReadOnlyList<string> System = ["default", "kube-system", "kube-public", "kube-node-lease"];

    /// <summary>Returns the stored namespace, or null if it is missing or the resource is cluster-scoped.</summary>
    public static Record? Find(StoreView view, ResourceDescriptor resource, string? @namespace) =>
        resource.IsNamespaced && @namespace is not null ? view.Find(Namespace.Resource, null, @namespace) : null;

    /// <exception cref="ApiException">404 when the namespace does not exist, 403 when it is terminating.</exception>
    public static void AdmitCreate(
        Record? namespaceRecord, ResourceDescriptor resource, string? @namespace, string name)
    {
        if (!resource.IsNamespaced) return;
        if (namespaceRecord is null) throw ApiErrors.NotFound(Namespace.Resource, @namespace ?? "");
        // Skip parsing when the bytes show that the namespace is not terminating, which is the common case.
        var stored = namespaceRecord.Value.Span;
        if (stored.IndexOf("\"deletionTimestamp\""u8) < 0 && stored.IndexOf("\"Terminating\""u8) < 0) return;
        var document = StoredObjects.ToDocument(namespaceRecord);
        if (document.Metadata()["deletionTimestamp"] is null
            && document.Object("status").Text("phase") != "Terminating")
        {
            return;
        }

        throw ApiErrors.NamespaceTerminating(resource, name, @namespace!);
    }
}
