using ControlPlane.Api.Clients;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Resources;
using ControlPlane.Client.Informers;

namespace ControlPlane.IngressProxy;

/// <summary>Watches what decides which Ingress serves a host. Not thread-safe.</summary>
internal sealed class ClaimWatches
{
    private readonly Informer _ingresses, _classes, _features, _namespaces, _records;
    private volatile bool _isStale = true;
    private IngressClaims _claims = IngressClaims.ByAge([]);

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

    public ClusterSettings Settings => _features.Settings();

    /// <summary>Recomputed only after a change, which is much rarer than one of endpoints.</summary>
    public IngressClaims Claims
    {
        get
        {
            if (!_isStale) return _claims;
            _isStale = false;
            var settings = Settings;
            _claims = IngressClaims.Of(BuiltInIngress.Select(_ingresses.Views<IngressView>(), Classes, settings),
                settings, _namespaces.Views<Namespace>(), _records.Views<Lease>());

            // Only the leader knows which Secrets are missing. One that exists takes precedence in the handshake.
            AcmeHosts = AcmeSettings.Of(Classes) is null ? []
                : AcmeHost.Select(_claims, _namespaces.Views<Namespace>(), isMissing: (_, _) => true);
            return _claims;
        }
    }

    /// <summary>As of the last read of <see cref="Claims"/>.</summary>
    public List<AcmeHost> AcmeHosts { get; private set; } = [];

    /// <summary>Waits for the first lists.</summary>
    /// <param name="forbidden">
    /// Completes if the server denies the feature switches, as one does that has no tenant isolation.
    /// </param>
    public async Task WhenSynced(Task forbidden, CancellationToken cancellationToken)
    {
        Task All(params Informer[] informers) =>
            Task.WhenAll(informers.Select(one => one.WhenSynced(cancellationToken)));
        await All(_ingresses, _classes);
        await await Task.WhenAny(All(_features, _namespaces, _records), forbidden);
    }
}
