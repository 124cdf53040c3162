using ControlPlane.Api.Documents;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>
/// The permissions of the ingress proxy's ServiceAccount. They are not a role, because RBAC cannot express "the TLS
/// Secrets that Ingresses name".
/// </summary>
internal sealed class IngressGrants(PipelineContext context)
{
    private static readonly string User = ServiceAccountUser.NameOf(BuiltInIngress.Namespace, BuiltInIngress.Name);

    private readonly Lazy<StoreCache<HashSet<(string?, string)>>> _secrets =
        new(() => new(context, [IngressView.Resource, IngressClassView.Resource], view => SecretsIn(context, view)));

    public bool Allow(Caller caller, in AccessRequest request)
    {
        if (caller.Name != User || !context.Store.Latest.IsEnabled(ClusterFeature.Ingress)) return false;
        var isRead = request.Verb is "get" or "list" or "watch";
        return (request.Group, request.ResourcePath) switch
        {
            ("networking.k8s.io", "ingresses" or "ingressclasses") or ("discovery.k8s.io", "endpointslices")
                or ("", "services" or "endpoints" or "nodes" or "namespaces") => isRead,
            ("", "configmaps") =>
                isRead && request.Namespace == ClusterFeature.Key.Namespace && request.Name == ClusterFeature.Key.Name,
            ("coordination.k8s.io", "leases") when isRead => request.Namespace == BuiltInIngress.Namespace,
            ("", "secrets") => isRead && request.Name is { } name
                && (AcmeHost.IsSecret(request.Namespace, name) || IsTlsSecret(request.Namespace, name)),
            ("coordination.k8s.io", "leases") =>
                request.Verb is "create" or "patch" && BuiltInIngress.IsProxyObject(request.Namespace, request.Name),
            _ => false,
        };
    }

    // The proxy may watch a missing Secret, which an issuer such as cert-manager creates later.
    private bool IsTlsSecret(string? @namespace, string name) => _secrets.Value.Latest.Contains((@namespace, name))
        && (context.Store.Latest.Find(Secret.Resource, @namespace, name) is not { } record
            || !JsonSearch.Find(record.Value.Span, "data"u8, "tls.crt"u8).IsEmpty);

    private static HashSet<(string?, string)> SecretsIn(PipelineContext context, StoreView view)
    {
        var served = BuiltInIngress.Select(context.Values.All<IngressView>(view, null).Select(one => one.Object),
            context.Values.All<IngressClassView>(view, null).Select(one => one.Object));
        return [.. served.SelectMany(one => one.SecretNames, (one, name) => (one.Metadata.Namespace, name))];
    }
}
