using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.DynamicAdmission;

/// <summary>The resources of <c>admissionregistration.k8s.io</c>.</summary>
internal static class Registrations
{
    public const string Group = "admissionregistration.k8s.io";

    public static readonly ResourceDescriptor Mutating = Of("MutatingWebhookConfiguration");
    public static readonly ResourceDescriptor Validating = Of("ValidatingWebhookConfiguration");
    public static readonly ResourceDescriptor Policies = Of("ValidatingAdmissionPolicy");
    public static readonly ResourceDescriptor Bindings = Of("ValidatingAdmissionPolicyBinding");

    /// <summary>Returns a resource's objects in name order, with their resourceVersions.</summary>
    /// <param name="namespace">Null for all namespaces.</param>
    public static IEnumerable<JsonObject> Documents(
        this PipelineContext context, StoreView view, ResourceDescriptor resource, string? @namespace = null)
    {
        var start = ObjectKeys.Prefix(resource, @namespace);
        foreach (var stored in view.Range(start, ObjectKeys.EndOf(start)))
        {
            if (context.Values.Check(resource, stored) is not { } record) continue;
            yield return StoredObjects.ToObject(resource, record).ToDocument();
        }
    }

    private static ResourceDescriptor Of(string kind) => KindTable.Served.Get(new(Group, "v1", kind));
}
