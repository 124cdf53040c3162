using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.ApiServer.Authentication;
using ControlPlane.ApiServer.Context;
using ControlPlane.ApiServer.Storage;
using ControlPlane.Store.States;

namespace ControlPlane.ApiServer.Authorization;

/// <summary>
/// The permissions of the ingress proxy's ServiceAccount. They are not a role, because RBAC cannot express "the TLS
/// and password Secrets that Ingresses name".
/// </summary>
internal sealed class IngressGrants(PipelineContext context)
{
    private static readonly string User = ServiceAccountUser.NameOf(BuiltInIngress.Namespace, BuiltInIngress.Name);

    private readonly Lazy<StoreCache<HashSet<SecretUse>>> _secrets = NewCache(context, servesNginx: false),
        _secretsWithNginx = NewCache(context, servesNginx: true);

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
                && (AcmeHost.IsSecret(request.Namespace, name) || IsNamedSecret(request.Namespace, name)),
            ("coordination.k8s.io", "leases") =>
                request.Verb is "create" or "patch" && BuiltInIngress.IsProxyObject(request.Namespace, request.Name),
            _ => false,
        };
    }

    // The proxy may watch a missing Secret, which an issuer such as cert-manager creates later.
    private bool IsNamedSecret(string? @namespace, string name)
    {
        var servesNginx = context.Store.Latest.IsEnabled(ClusterFeature.IngressNginx);
        var uses = (servesNginx ? _secretsWithNginx : _secrets).Value.Latest;
        var isForTls = uses.Contains(new(@namespace, name, IsForTls: true));
        var isForPasswords = uses.Contains(new(@namespace, name, IsForTls: false));
        if (!isForTls && !isForPasswords) return false;
        if (context.Store.Latest.Find(Secret.Resource, @namespace, name) is not { } record) return true;
        return (isForTls && !JsonSearch.Find(record.Value.Span, "data"u8, "tls.crt"u8).IsEmpty)
            || (isForPasswords && StoredObjects.ToDocument(record).Text("type") == "Opaque");
    }

    private static Lazy<StoreCache<HashSet<SecretUse>>> NewCache(PipelineContext context, bool servesNginx) => new(() =>
        new(context, [IngressView.Resource, IngressClassView.Resource], view => SecretsIn(context, view, servesNginx)));

    private static HashSet<SecretUse> SecretsIn(PipelineContext context, StoreView view, bool servesNginx)
    {
        var served = BuiltInIngress.Select(context.Values.All<IngressView>(view, null).Select(one => one.Object),
            context.Values.All<IngressClassView>(view, null).Select(one => one.Object), servesNginx);
        var uses = new HashSet<SecretUse>();
        foreach (var ingress in served)
        {
            var @namespace = ingress.Metadata.Namespace;
            foreach (var name in ingress.SecretNames) uses.Add(new(@namespace, name, IsForTls: true));
            if (IngressPolicy.Of(ingress).BasicAuth is { } auth) uses.Add(new(@namespace, auth.Secret, false));
        }

        return uses;
    }

    private readonly record struct SecretUse(string? Namespace, string Name, bool IsForTls);
}
