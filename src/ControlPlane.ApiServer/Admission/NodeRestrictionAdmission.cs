using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Authorization;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Keeps an agent from changing the fields that decide where pods and packets go. <see cref="NodeRestriction"/> has
/// already checked whose object it is, except on create.
/// </summary>
internal sealed class NodeRestrictionAdmission : AdmissionPlugin
{
    private const string RestrictedDomain = "node-restriction.kubernetes.io";

    private static readonly string[] FixedInClaims =
    [
        "metadata.labels", "metadata.annotations", "metadata.finalizers", "metadata.ownerReferences", "status.phase",
        "status.accessModes", "status.allocatedResources",
    ];

    public override bool Handles(in AdmissionTarget target) => target.Resource.QualifiedName switch
    {
        "nodes" => target.Operation is AdmissionOperation.Create or AdmissionOperation.Update,
        "leases.coordination.k8s.io" or "csinodes.storage.k8s.io" => target.CreatesObject,
        "pods" or "persistentvolumeclaims" =>
            target.Operation == AdmissionOperation.Update && target.Subresource == "status",
        _ => false,
    };

    // The fast path writes nothing but the status.
    public override bool BlocksFastPath(StoreView view, in AdmissionTarget target) => false;

    // This stage sees the object before the server allocates a pod CIDR.
    public override void Mutate(AdmissionRequest request)
    {
        if (NodeScope.Of(request.Caller) is not { } scope) return;
        if (request.Target.CreatesObject) NodeRestriction.RequireCovered(scope, request.Resource, request.Name);
        if (request.Resource.Plural == "pods") RequireUnchanged(request, scope, "metadata", "labels");
        if (request.Resource.Plural == "persistentvolumeclaims")
        {
            // An agent only reports an expansion.
            foreach (var path in FixedInClaims) RequireUnchanged(request, scope, path.Split('.'));
        }

        if (request.Resource.Plural != "nodes") return;

        // A status write cannot change the spec, and may not even carry it.
        if (request.Subresource is null)
        {
            RequireUnchanged(request, scope, "spec", "podCIDR");
            RequireUnchanged(request, scope, "spec", "podCIDRs");
            // An agent may register with taints, but not remove those that it was given.
            if (request.OldObject is not null) RequireUnchanged(request, scope, "spec", "taints");
        }

        RequireUnchanged(request, scope, "metadata", "ownerReferences");
        var labels = (request.Object.Object("metadata", "labels") ?? [])
            .Concat(request.OldObject.Object("metadata", "labels") ?? []).Select(label => label.Key);
        foreach (var label in labels.Where(IsRestricted)) RequireUnchanged(request, scope, "metadata", "labels", label);
    }

    // The ingress label would give the node the TLS keys of all Ingresses.
    private static bool IsRestricted(string label) => label == BuiltInIngress.NodeLabel
        || label.Split('/') is [var domain, _]
        && (domain == RestrictedDomain || domain.EndsWith($".{RestrictedDomain}", StringComparison.Ordinal));

    private static void RequireUnchanged(AdmissionRequest request, NodeScope scope, params ReadOnlySpan<string> path)
    {
        if (JsonNode.DeepEquals(request.Object.At(path), request.OldObject.At(path))) return;
        throw ApiErrors.Forbidden(request.Resource, request.Name, $"node \"{scope}\" is not allowed to modify"
            + $" {string.Join('.', path)}; an administrator can set it with kubectl");
    }
}
