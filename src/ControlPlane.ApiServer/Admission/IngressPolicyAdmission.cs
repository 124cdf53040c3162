using System.Text.Json;
using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;

namespace ControlPlane.ApiServer.Admission;

/// <summary>
/// Warns about the annotations of an Ingress that deny all requests or have no effect, and implements
/// <see cref="IngressPolicy.RequireAnnotation"/> for tenants, who may not read the proxies' Leases.
/// </summary>
internal sealed class IngressPolicyAdmission(PipelineContext context) : AdmissionPlugin
{
    private const int WarningsMax = 50;

    public override bool Handles(in AdmissionTarget target) =>
        target.Resource == IngressView.Resource && target.Subresource is null && target.WritesObject;

    // The removal shows the client that this server knows the annotation.
    public override void Mutate(AdmissionRequest request)
    {
        var annotations = request.Object.Object("metadata", "annotations");
        if (annotations.TextOrNull(IngressPolicy.RequireAnnotation) is not { } required) return;
        annotations!.Remove(IngressPolicy.RequireAnnotation);
        if (ObstacleOf(request, required == IngressPolicy.RequiresGuard) is not { } obstacle) return;
        throw ApiErrors.Forbidden(IngressView.Resource, request.Name, obstacle);
    }

    public override void Validate(AdmissionRequest request)
    {
        if (request.Object.At("metadata", "annotations") is null || ServedPolicyOf(request) is not { } policy) return;
        var denials = policy.Denials.Select(one =>
            $"metadata.annotations[{one.Key}]: all requests get 403: {one.Reason}; {AnnotationProblem.DenialRemedy}");
        var others = policy.Ineffective.Select(one => $"metadata.annotations[{one.Key}]: has no effect: {one.Reason}");
        foreach (var warning in denials.Concat(others).Take(WarningsMax)) request.Warnings.Add(warning);
    }

    private string? ObstacleOf(AdmissionRequest request, bool needsGuard)
    {
        if (ServedPolicyOf(request) is null)
        {
            return "the built-in ingress does not serve it; use the annotations of its own controller";
        }

        if (needsGuard && new NodeFeatureWarnings(request.View, request.Warnings).AreAllRootless())
        {
            return "no agent runs as root, so the app's own port would stay open to the host's network; run "
                + "`sudo controlplane dev`";
        }

        // The proxies start with the cluster's first Ingress, and then apply its rules.
        if (needsGuard && request.Target.CreatesObject) return null;
        var hasProxy = All<Lease>(request, BuiltInIngress.Namespace)
            .Any(lease => BuiltInIngress.IsProxyObject(lease.Metadata.Namespace, lease.Metadata.Name));
        return hasProxy ? null : "no ingress proxy runs yet; see the events of the Ingress";
    }

    private IngressPolicy? ServedPolicyOf(AdmissionRequest request)
    {
        if (!request.View.IsEnabled(ClusterFeature.Ingress)) return null;
        var ingress = request.Object.Deserialize(IngressView.TypeInfo)!;
        var settings = request.View.Settings();
        if (BuiltInIngress.Select([ingress], All<IngressClassView>(request, null), settings).Count == 0) return null;
        return IngressPolicy.Of(ingress,
            host => All<IngressView>(request, ingress.Metadata.Namespace).Any(other => other.Hosts.Contains(host)));
    }

    private IEnumerable<T> All<T>(AdmissionRequest request, string? @namespace) where T : class, IResource<T> =>
        context.Values.All<T>(request.View, @namespace).Select(one => one.Object);
}
