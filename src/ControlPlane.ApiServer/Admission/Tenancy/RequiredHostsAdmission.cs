using System.Text.Json;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission.Tenancy;

/// <summary>
/// Rejects an Ingress with <see cref="HostAnnotations.Required"/> if it adds a host of another namespace.
/// </summary>
internal sealed class RequiredHostsAdmission(PipelineContext context) : AdmissionPlugin
{
    public override bool Handles(in AdmissionTarget target) =>
        target.Resource == IngressView.Resource && target.Subresource is null && target.WritesObject;

    public override void Validate(AdmissionRequest request)
    {
        if (request.Object.Text("metadata", "annotations", HostAnnotations.Required) != "true") return;
        var ingress = request.Object.Deserialize(IngressView.TypeInfo)!;
        var added = ingress.Hosts.Except(request.OldObject?.Deserialize(IngressView.TypeInfo)!.Hosts ?? []).ToList();
        var settings = request.View.Settings();
        if (added.Count == 0 || BuiltInIngress.Select([ingress], All<IngressClassView>(), settings).Count == 0) return;

        // Last, so that an older Ingress does not pass by taking the host from a newer one.
        var others = All<IngressView>().Where(other => other.Metadata.Uid != ingress.Metadata.Uid);
        var claims = IngressClaims.Of([.. BuiltInIngress.Select(others, All<IngressClassView>(), settings), ingress],
            All<Namespace>(), All<Lease>(BuiltInIngress.Namespace));
        if (claims.IsOverBudget(ingress) || added.Find(one => !claims.Serves(ingress, one)) is not { } host) return;
        throw ApiErrors.Forbidden(IngressView.Resource, request.Name,
            $"the host {host} belongs to another namespace; use another, or ask an administrator to assign this one");

        IEnumerable<T> All<T>(string? @namespace = null) where T : class, IResource<T> =>
            context.Values.All<T>(request.View, @namespace).Select(one => one.Object);
    }
}
