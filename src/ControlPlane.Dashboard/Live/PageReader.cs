using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Pages;
using ControlPlane.Dashboard.Usage;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Live;

/// <summary>Reads the data that a page needs in addition to the <see cref="ClusterSnapshot"/>.</summary>
internal sealed class PageReader(
    DashboardSources sources, ObjectHistory history, UsageSampler usage, TimeProvider time)
{
    // In a larger cluster, the overview and the table of nodes have usage only while the map is colored by it.
    private const int MeasuredNodesMax = 300;

    public CatalogReader CatalogFor(IDashboardUser user) => new(sources, user, time);

    /// <summary>Returns whether the page's kind has changed or is gone, so that it must be reopened.</summary>
    public bool IsOutdated(PageView view)
    {
        var kinds = sources.Kinds();
        return !ReferenceEquals(kinds, view.Catalog.Kinds)
            && PageView.Find(view.Address, kinds)?.KindVersion != view.KindVersion;
    }

    /// <summary>Returns the usage that a page shows, or null if it shows none.</summary>
    public UsageHistory? PollUsage(PageView view, ClusterSnapshot cluster, IDashboardUser user, string audience)
    {
        var isShown = view.At is null && (view.Item is { } item ? UsageScope.Applies(item.Key, cluster)
            : view.ColorBy == "used" || (view is { Tab: "Nodes" or "Overview", About: null }
                && cluster.Nodes.Length <= MeasuredNodesMax));
        return isShown ? usage.Poll(view.Item, cluster, user, audience) : null;
    }

    /// <summary>Returns the interval after which a page is re-read even if the snapshot is unchanged.</summary>
    public static TimeSpan LifetimeOf(PageView view) =>
        view.Tab == "Cluster" ? TimeSpan.FromSeconds(2) : TimeSpan.FromSeconds(15);

    public async Task<PageView> ReadTabAsync(PageView view, IDashboardUser user, CancellationToken cancellationToken)
    {
        return view switch
        {
            { Tab: "Cluster", At: null } when user.IsAdministrator =>
                view with { Facts = await sources.Server.ReadFactsAsync(cancellationToken) },
            { Tab: "Queues" } => await ReadQueuesAsync(view, user, cancellationToken),
            // A new instance is rendered again, which updates the durations in its cells.
            { Listing: not null } => view with { },
            _ => view,
        };
    }

    /// <param name="revision">The revision to read at, or null for the latest.</param>
    /// <returns>The same view if the object has not changed.</returns>
    public async Task<PageView> ReadObjectAsync(
        PageView view, ResourceKey about, long? revision, CancellationToken cancellationToken)
    {
        var item = await history.ReadAsync(about, revision ?? sources.Revisions().Newest, cancellationToken);
        if (item?.ResourceVersion == view.Item?.ResourceVersion) return view;
        if (item is null) return view with { Item = null, Yaml = null, Changes = [] };
        var changes = await history.ChangesAsync(item, view.Item?.ResourceVersion ?? 0, cancellationToken);
        return view with
        {
            Item = item,
            Yaml = sources.ToYaml(DisplayDocument.Of(item)),
            EarlierYaml = view.Yaml,
            Changes = [.. changes.Concat(view.Changes).Take(ObjectHistory.ChangesMax)],
        };
    }

    private async Task<PageView> ReadQueuesAsync(
        PageView view, IDashboardUser user, CancellationToken cancellationToken)
    {
        var usages = await sources.Client.ListAsync<QueueUsage>(ListQuery.All, cancellationToken);
        var visible = usages.FindAll(one => user.May(ViewerPermission.On("get", one.ToKey())));
        return view with { QueueUsages = visible, Shares = new(visible, view.At ?? time.GetUtcNow()) };
    }
}
