using ControlPlane.Api.Kinds.Clusters;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Client.Informers;

namespace ControlPlane.IngressProxy;

/// <summary>Watches what decides which Ingress serves a host. Not thread-safe.</summary>
internal sealed class ClaimWatches
{
    private readonly Informer _ingresses, _classes, _features, _namespaces, _records;
    private volatile bool _isStale = true;
    private IngressClaims _claims = IngressClaims.None;

    public ClaimWatches(InformerGroup group)
    {
        Informer Watch(ResourceDescriptor resource, ListQuery? query = null) =>
            group.Watch(resource, query, _ => _isStale = true);

        _ingresses = Watch(IngressView.Resource);
        _classes = Watch(IngressClassView.Resource);
        _features = Watch(ConfigMap.Resource,
            new(ClusterFeature.Key.Namespace, FieldSelector: $"metadata.name={ClusterFeature.Key.Name}"));
        _namespaces = Watch(Namespace.Resource);
        _records = Watch(Lease.Resource, new(BuiltInIngress.Namespace, LabelSelector: ClaimRecord.Label));
    }

    public List<IngressClassView> Classes => _classes.Views<IngressClassView>();

    /// <summary>Recomputed only after a change, which is much rarer than one of endpoints.</summary>
    public IngressClaims Claims
    {
        get
        {
            if (!_isStale) return _claims;
            _isStale = false;
            var served = BuiltInIngress.Select(_ingresses.Views<IngressView>(), Classes, _features.Settings());
            _claims = IngressClaims.Of(served, _namespaces.Views<Namespace>(), _records.Views<Lease>());

            // Only the leader knows which Secrets are missing. One that exists takes precedence in the handshake.
            AcmeHosts = AcmeSettings.Of(Classes) is null ? []
                : AcmeHost.Select(_claims, _namespaces.Views<Namespace>(), isMissing: (_, _) => true);
            return _claims;
        }
    }

    /// <summary>As of the last read of <see cref="Claims"/>.</summary>
    public List<AcmeHost> AcmeHosts { get; private set; } = [];
}
