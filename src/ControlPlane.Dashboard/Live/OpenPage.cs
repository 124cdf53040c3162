using System.Collections.Immutable;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Pages;
using ControlPlane.Dashboard.Usage;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Live;

/// <summary>A page that browsers have open. It is read and rendered once for all viewers with one identity.</summary>
internal sealed class OpenPage(
    PageView first, IDashboardUser user, string audience, Func<ClusterSnapshot> cluster, PageReader reader,
    PageRenderer renderer, TimeProvider time)
{
    // Viewers poll at different times, so reuse a rendering for this long.
    private static readonly TimeSpan RenderInterval = TimeSpan.FromMilliseconds(400);

    private readonly SemaphoreSlim _renderLock = new(1, 1);
    private readonly VisibleCluster _visible = new(user);
    private readonly CatalogReader _catalog = reader.CatalogFor(user);
    private readonly AppMetricsPoller? _metrics = first.App is null ? null
        : new(first.App, ChartPeriod.Of(first.Period), first.Until, user, time);
    private readonly PageView _blank = first;
    private PageView _view = first;
    private ClusterSnapshot? _shown;
    private IReadOnlyList<string[]> _lines = [];
    private long? _readAt;
    private long? _renderedAt;

    public ImmutableArray<PageSection> Sections { get; } = [.. PageView.Above, .. first.Sections];

    /// <summary>Maintained by <see cref="PageStream"/> under its lock.</summary>
    public int ViewerCount { get; set; }

    /// <returns>The HTML lines of each section. The same arrays are returned until something changes.</returns>
    public async Task<IReadOnlyList<string[]>> RenderAsync(CancellationToken cancellationToken)
    {
        await _renderLock.WaitAsync(cancellationToken);
        try
        {
            if (IsWithin(RenderInterval, _renderedAt)) return _lines;
            var snapshot = _visible.Of(cluster());
            var view = await ReadAsync(snapshot.Revision, cancellationToken);
            var catalog = await _catalog.ReadAsync(view, snapshot.Revision, cancellationToken);
            var usage = reader.PollUsage(view, snapshot, user, audience);
            if (!ReferenceEquals(catalog, view.Catalog) || !ReferenceEquals(usage, view.Usage))
            {
                view = view with { Catalog = catalog, Usage = usage };
            }

            var metrics = _metrics is null ? null : await _metrics.PollAsync(cancellationToken);
            if (!ReferenceEquals(metrics, view.Metrics)) view = view with { Metrics = metrics };
            if (ReferenceEquals(snapshot, _shown) && ReferenceEquals(view, _view)) return _lines;
            var lines = new List<string[]>();
            foreach (var part in Sections) lines.Add((await renderer.RenderAsync(part, snapshot, view)).Split('\n'));
            _shown = snapshot;
            _view = view;
            _renderedAt = time.GetTimestamp();
            return _lines = lines;
        }
        finally
        {
            _renderLock.Release();
        }
    }

    private async Task<PageView> ReadAsync(long? revision, CancellationToken cancellationToken)
    {
        if (_view.About is { } about)
        {
            // The page shows earlier versions too, which the API returns only to a list.
            foreach (var verb in (string[])["get", "list"])
            {
                var permission = ViewerPermission.On(verb, about);
                if (user.May(permission)) continue;
                var denial = user.DenialOf(permission).Message;
                return _view.Denial == denial ? _view : _blank with { Denial = denial };
            }

            if (_view.Denial is not null)
            {
                return await reader.ReadObjectAsync(_blank, about, revision, cancellationToken);
            }

            // A historical page keeps its data even after the store compacts the revision.
            return revision is not null && _shown is not null
                ? _view : await reader.ReadObjectAsync(_view, about, revision, cancellationToken);
        }

        if (IsWithin(PageReader.LifetimeOf(_view), _readAt)) return _view;
        var view = await reader.ReadTabAsync(_view, user, cancellationToken);
        _readAt = time.GetTimestamp();
        return view;
    }

    private bool IsWithin(TimeSpan span, long? since) => since is { } start && time.GetElapsedTime(start) < span;
}
