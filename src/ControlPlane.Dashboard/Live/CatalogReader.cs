using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Objects;
using ControlPlane.Dashboard.Pages;

namespace ControlPlane.Dashboard.Live;

/// <summary>
/// Keeps one open page's <see cref="ObjectCatalog"/> current. It polls the local store, so that its kinds cost
/// neither memory nor CPU while no page shows them. Not thread-safe.
/// </summary>
internal sealed class CatalogReader(DashboardSources sources, IDashboardUser user, TimeProvider time)
{
    // Lists are read again no sooner than this multiple of their read time, within the bounds below.
    private const int CooldownFactor = 100;
    private const double IntervalSecondsMin = 0.9, IntervalSecondsMax = 4;

    private ObjectCatalog? _catalog;
    private TimeSpan _dueAt;

    /// <param name="revision">The revision to read at, or null for the latest.</param>
    /// <returns>The same instance until something changes.</returns>
    public async Task<ObjectCatalog> ReadAsync(PageView view, long? revision, CancellationToken cancellationToken)
    {
        var start = time.GetUptime();
        if (_catalog is not null && start < _dueAt) return _catalog;
        var last = _catalog ?? view.Catalog;
        var next = new ObjectCatalog(sources.Kinds());
        var lists = ImmutableDictionary.CreateBuilder<ResourceDescriptor, IReadOnlyList<ResourceObject>>();
        var (kinds, place) = ScopeOf(view, next);
        var selector = view is { Tab: "Apps", Filter: "" } ? AppKey.Label : null;
        foreach (var kind in kinds.Where(kind => !ObjectCatalog.IsFromSnapshot(kind)))
        {
            var old = last.Lists.GetValueOrDefault(kind);
            var items = old ?? [];
            try
            {
                var query = new ListQuery(kind.IsNamespaced ? place : null, kind == App.Resource ? null : selector)
                {
                    AtRevision = revision ?? sources.Revisions().Newest,
                };
                items = (await sources.Client.ListAsync(kind, query, cancellationToken)).Items;
            }
            catch (ApiException)
            {
                // The revision was compacted, or the kind was just removed. Keep what the page shows.
            }

            List<ResourceObject> visible = [.. items.GroupBy(item => item.Namespace)
                .Where(group => user.May(new("list", kind, group.Key))).SelectMany(group => group)];
            lists[kind] = old is not null && old.Select(VersionOf).SequenceEqual(visible.Select(VersionOf))
                ? old : visible;
        }

        var now = time.GetUptime();
        _dueAt = now + Saturating.Seconds(
            Math.Clamp(CooldownFactor * (now - start).TotalSeconds, IntervalSecondsMin, IntervalSecondsMax));
        var isSame = ReferenceEquals(next.Kinds, last.Kinds) && lists.Count == last.Lists.Count
            && lists.All(list => ReferenceEquals(list.Value, last.Lists.GetValueOrDefault(list.Key)));
        if (!isSame)
        {
            var apps = lists.GetValueOrDefault(App.Resource) ?? [];
            var shown = apps.FirstOrDefault(one => new AppKey(one.Namespace!, one.Name) == view.App);
            next = next with
            {
                Lists = lists.ToImmutable(),
                Apps = view.Tab != "Apps" ? []
                    : AppRow.Among(apps, lists[ConfigMap.Resource], lists[IngressView.Resource], user.Apps),
                FailedDeploys = [.. user.Apps.FailedDeploysOf(shown?.As<App>())],
            };
        }

        return _catalog = await WithActivityAsync(isSame ? last : next, view.App, revision, cancellationToken);
    }

    private async Task<ObjectCatalog> WithActivityAsync(
        ObjectCatalog catalog, AppKey? key, long? revision, CancellationToken cancellationToken)
    {
        if (catalog.Apps.FirstOrDefault(one => one.Key == key) is not { } app) return catalog;
        try
        {
            var now = revision is null ? time.GetUtcNow() : (DateTimeOffset?)null;
            var activity = await AppActivity.ReadAsync(
                app, sources.Client, user, revision ?? sources.Revisions().Newest, now, cancellationToken);
            return activity == catalog.Activity ? catalog : catalog with { Activity = activity };
        }
        catch (ApiException)
        {
            // The revision was compacted. Keep what the page shows.
            return catalog;
        }
    }

    private static (string, long) VersionOf(ResourceObject item) => (item.Uid, item.ResourceVersion);

    private static (IEnumerable<ResourceDescriptor> Kinds, string? Namespace) ScopeOf(
        PageView view, ObjectCatalog catalog) => view switch
        {
            { Filter.Length: > 0 } => (catalog.Listable, null),
            { Listing: { } listing } => ([listing.Kind], view.Namespace),
            { About: { } key } when key.Resource == Node.Resource => ([], null),
            { About: { } key } when key.Namespace is not null || key.Resource == Namespace.Resource =>
                (catalog.Listable.Where(kind => kind.IsNamespaced), key.Namespace ?? key.Name),
            { About: not null } => (catalog.Listable, null),
            { Tab: "Apps" } => ([App.Resource, ConfigMap.Resource, IngressView.Resource], view.Namespace),
            { Tab: "Queues" } => ([Framework.Resource, Offer.Resource], null),
            { Tab: "Resources" } => (catalog.Listable, view.Namespace),
            _ => ([], null),
        };
}
