using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Pages;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Live;

/// <summary>Streams the sections of one page to one browser, followed by incremental updates.</summary>
internal sealed class PageStream(
    ClusterWatch cluster, RevisionTimes revisions, PageReader reader, PageRenderer renderer, TimeProvider time)
{
    // A busy cluster changes a thousand times a second. Two updates a second are enough for a viewer.
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    // The keep-alive interval, so that a dead connection is detected.
    private static readonly TimeSpan KeepAliveInterval = TimeSpan.FromSeconds(10);

    // Some problems end by the passing of time, without a change to any object.
    private static readonly TimeSpan SnapshotAgeMax = TimeSpan.FromMinutes(1);

    // Below this size, a page renders quickly even before its code is JIT-compiled.
    private const int WarmUpObjectCount = 10_000;

    private readonly Dictionary<(string Address, string KindVersion, string Audience), OpenPage> _openByAddress = [];

    /// <summary>
    /// Renders a page once when the cluster becomes large, so that the first visitor does not also wait for the JIT.
    /// </summary>
    public async Task WarmUpAsync(PageView view, CancellationToken cancellationToken)
    {
        while (cluster.Count < WarmUpObjectCount) await Task.Delay(Interval, time, cancellationToken);
        await renderer.RenderAsync(view);
        foreach (var section in PageView.Above.Concat(view.Sections))
        {
            var html = await renderer.RenderAsync(section, cluster.Snapshot(), view);
            _ = new SectionText("").StepsTo(html.Split('\n'));
        }
    }

    public async Task SendAsync(
        StreamOutput output, PageView view, DashboardSession session, CancellationToken cancellationToken)
    {
        var past = view.At is { } at && revisions.Find(at) is { } moment
            ? await cluster.ReadAsync(moment.Revision, moment.Time, cancellationToken) : null;
        var page = Join(view, session, past);
        try
        {
            var texts = page.Sections.Select(section => new SectionText(section.Id)).ToList();
            var sentAt = time.GetUptime();
            // The browser reconnects when the stream ends.
            while (session.IsActive && !reader.IsOutdated(view))
            {
                if (session.User.IsAdministrator && past is null) cluster.RequestSurvey();
                var sections = await page.RenderAsync(cancellationToken);
                var steps = string.Concat(texts.Zip(sections, (text, lines) => text.StepsTo(lines)));
                if (steps.Length > 0 || time.GetUptime() - sentAt >= KeepAliveInterval)
                {
                    await output.WriteAsync(steps + "\n", cancellationToken);
                    sentAt = time.GetUptime();
                }

                await Task.Delay(Interval, time, cancellationToken);
            }
        }
        finally
        {
            lock (_openByAddress)
            {
                if (--page.ViewerCount == 0) _openByAddress.Remove(KeyOf(view, session));
            }
        }
    }

    private static (string, string, string) KeyOf(PageView view, DashboardSession session) =>
        (view.Address, view.KindVersion, session.Audience);

    private OpenPage Join(PageView view, DashboardSession session, ClusterSnapshot? past)
    {
        lock (_openByAddress)
        {
            if (!_openByAddress.TryGetValue(KeyOf(view, session), out var page))
            {
                page = new(view, session.User, session.Audience, () => past ?? cluster.Snapshot(SnapshotAgeMax),
                    reader, renderer, time);
                _openByAddress[KeyOf(view, session)] = page;
            }

            page.ViewerCount++;
            return page;
        }
    }
}
