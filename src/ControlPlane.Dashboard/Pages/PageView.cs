using System.Collections.Immutable;
using ControlPlane.Api.Definitions;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Kinds.QueueUsages;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Components;
using ControlPlane.Dashboard.Objects;
using ControlPlane.Dashboard.Usage;
using Microsoft.AspNetCore.WebUtilities;

namespace ControlPlane.Dashboard.Pages;

/// <summary>One dashboard URL: its sections and their data.</summary>
/// <param name="Address">The path and query.</param>
/// <param name="Tab">The active tab. Empty on the page of an object or a kind.</param>
/// <param name="Filter">The search text. Empty matches everything.</param>
/// <param name="About">The object that a detail page shows.</param>
public sealed record PageView(
    string Address, string Tab, ImmutableArray<PageSection> Sections, string Filter, ResourceKey? About = null)
{
    /// <summary>The tabs and their paths.</summary>
    public static readonly ImmutableArray<(string Path, string Tab)> Tabs =
    [
        ("/", "Overview"), ("/apps", "Apps"), ("/work", "Workloads"), ("/nodes", "Nodes"), ("/queues", "Queues"),
        ("/cluster", "Cluster"), ("/packing", "Packing"), ("/resources", "Resources"), ("/apply", "Apply"),
    ];

    /// <summary>The sections in every page's frame: the displayed time, search results and the kinds.</summary>
    public static readonly ImmutableArray<PageSection> Above =
        [new("moment", typeof(DisplayedTime)), new("found", typeof(SearchResults)), new("kinds", typeof(KindMenu))];

    /// <summary>The color modes of the node map. The first is the default.</summary>
    public static readonly ImmutableArray<string> ColorModes = ["requested", "used", "queue", "zone"];

    private static readonly ImmutableArray<PageSection> ObjectSections =
    [
        new("verdict", typeof(ObjectSummary), IsWide: true), new("steps", typeof(WorkflowGraph), IsWide: true),
        new("indexes", typeof(IndexGrid), IsWide: true), new("runs", typeof(WorkflowRunTable), IsWide: true),
        new("waiting", typeof(WaitingLine), IsWide: true), new("running", typeof(QueueWorkloads), IsWide: true),
        new("usage", typeof(UsageCharts)), new("sizing", typeof(RightSizing)),
        new("parts", typeof(ObjectPods)), new("tables", typeof(ObjectTables)), new("index", typeof(KindIndex)),
        new("changes", typeof(ObjectChanges)), new("events", typeof(ObjectEvents)), new("yaml", typeof(ObjectYaml)),
        new("details", typeof(ObjectDetails), IsAside: true), new("related", typeof(RelatedObjects), IsAside: true),
        new("conditions", typeof(ObjectConditions), IsAside: true),
    ];

    private static readonly ImmutableArray<PageSection> AppSections =
    [
        new("verdict", typeof(AppProcesses), IsWide: true), new("metrics", typeof(AppCharts), IsWide: true),
        new("log-sources", typeof(AppLogSources)), new("failures", typeof(AppFailures)),
        new("releases", typeof(AppReleases)), new("databases", typeof(AppDatabases), IsAside: true),
        new("app-details", typeof(AppDetails), IsAside: true),
    ];

    public string ColorBy { get; init; } = ColorModes[0];

    /// <summary>The namespace that lists are limited to, or null for all.</summary>
    public string? Namespace { get; init; }

    /// <summary>The column to sort by, after <c>-</c> if descending. Empty for the default order.</summary>
    public string Sort { get; init; } = "";

    /// <summary>The requested page of a long table, starting at 1.</summary>
    public int PageNumber { get; init; } = 1;

    /// <summary>The table of the kind that the page lists, or null.</summary>
    public KindListing? Listing { get; init; }

    public ObjectCatalog Catalog { get; init; } = new(KindTable.Served);

    /// <summary>The usage of <see cref="Item"/>, or of all nodes. Null if the page shows none.</summary>
    public UsageHistory? Usage { get; init; }

    /// <summary>On the queues page, the charts of <see cref="QueueUsages"/>.</summary>
    internal ShareHistory? Shares { get; init; }

    /// <summary>The requested page of a Job's indexes, starting at 1.</summary>
    internal int IndexPageNumber { get; init; } = 1;

    /// <summary>On the queues page, the usage that the viewer may read.</summary>
    internal IReadOnlyList<QueueUsage> QueueUsages { get; init; } = [];

    /// <summary>The <see cref="UsagePeriod"/> of that usage, or the <see cref="ChartPeriod"/> of an app.</summary>
    internal string Period { get; init; } = "";

    public IReadOnlyList<StatusTable> Facts { get; init; } = [];

    /// <summary>The recent changes of <see cref="Item"/>, newest first.</summary>
    public IReadOnlyList<PastChange> Changes { get; init; } = [];

    /// <summary>The <see cref="Yaml"/> that the page showed previously, or null if it has not changed.</summary>
    public string? EarlierYaml { get; init; }

    /// <summary>The time that the page shows, or null for the live state.</summary>
    public DateTimeOffset? At { get; init; }

    /// <summary>The object of a detail page at that time. Null if it does not exist, and on other pages.</summary>
    public ResourceObject? Item { get; init; }

    /// <summary><see cref="Item"/> as YAML.</summary>
    public string? Yaml { get; init; }

    /// <summary>Why the viewer may not see the object of a detail page, or null.</summary>
    public string? Denial { get; init; }

    /// <summary>The app that the page shows, or null.</summary>
    public AppKey? App { get; init; }

    /// <summary>The time at which an app's log ends, and that its charts include. Null for now.</summary>
    internal DateTimeOffset? Until { get; init; }

    /// <summary>The process or database whose log an app's page shows, or null for all processes.</summary>
    internal string? LogSource { get; init; }

    /// <summary>Null until the app's metrics have been read.</summary>
    internal AppMetrics? Metrics { get; init; }

    /// <summary>Changes with the version or the definition of the page's kind. Empty if the page has no kind.</summary>
    internal string KindVersion => (Listing?.Kind ?? About?.Resource) is { } kind
        ? $"{kind.Kind} {CustomKind.Of(kind)?.Fingerprint}"
        : "";

    public AppRow? ShownApp => Catalog.Apps.FirstOrDefault(app => app.Key == App);

    public string Title => About?.Name ?? App?.Name ?? (Listing is null ? Tab : ObjectCatalog.TitleOf(Listing.Kind));

    /// <param name="address">The path and query.</param>
    /// <param name="kinds">The kinds that are currently served.</param>
    /// <returns>Null if there is no such page.</returns>
    public static PageView? Find(string address, ResourceRegistry kinds)
    {
        var query = address.IndexOf('?');
        var path = query < 0 ? address : address[..query];
        var values = QueryHelpers.ParseQuery(query < 0 ? "" : address[query..]);
        var filter = values.TryGetValue("q", out var typed) ? typed.ToString().Trim() : "";
        DateTimeOffset? at = null;
        if (values.TryGetValue("at", out var time))
        {
            // Falling back to the live state would be misleading.
            if (!Timestamps.TryParse(time.ToString(), out var parsed)) return null;
            at = parsed;
        }

        var view = new PageView(address, "", [], filter)
        {
            At = at,
            Catalog = new(kinds),
            Namespace = Value("ns") is { Length: > 0 } place ? place : null,
            Sort = Value("sort"),
            Period = Value("period"),
            PageNumber = int.TryParse(Value("page"), out var number) ? number : 1,
            IndexPageNumber = int.TryParse(Value("indexes"), out var indexPage) ? indexPage : 1,
        };
        if (ObjectAddresses.Find(path, kinds) is { } key)
        {
            return view with { About = key, Sections = ObjectSections };
        }

        if (AppKey.Find(path) is { } app) return OfApp(view, app, Value("until"), Value("source"));
        if (view.Catalog.Listable.FirstOrDefault(kind => ObjectAddresses.Of(kind) == path) is { } listed)
        {
            return view with
            {
                Listing = new(listed),
                Sections = [new("list", typeof(KindTableView))],
                Sort = view.Sort.Length == 0 && listed.QualifiedName == "events" ? "Age" : view.Sort,
            };
        }

        var sections = SectionsOfTab(path);
        return sections.IsEmpty ? null : view with
        {
            Tab = Tabs.First(tab => tab.Path == path).Tab,
            Sections = sections,
            ColorBy = ColorModes.FirstOrDefault(one => one == Value("by"), ColorModes[0]),
        };

        string Value(string name) => values.GetValueOrDefault(name).ToString();
    }

    private static PageView? OfApp(PageView view, AppKey app, string until, string source)
    {
        var hasEnd = Timestamps.TryParse(until, out var end) && end.Year is > 1970 and < 9999;
        if (!hasEnd && until != "") return null;
        return view with
        {
            Tab = "Apps",
            App = app,
            Namespace = app.Namespace,
            Sections = AppSections,
            Until = hasEnd ? end : view.At,
            LogSource = source == "" ? null : source,
        };
    }

    // Empty if no tab has this path.
    private static ImmutableArray<PageSection> SectionsOfTab(string path) => path switch
    {
        "/" =>
        [
            new("totals", typeof(ClusterTotals), IsWide: true),
            new("problem-list", typeof(ProblemList)), new("happening", typeof(InProgress)),
            new("map", typeof(NodeMap), IsAside: true), new("shares", typeof(QueueTable), IsAside: true),
            new("schedules", typeof(Schedules), IsAside: true),
        ],
        "/work" => [new("work", typeof(WorkloadTable))],
        "/apps" => [new("apps", typeof(AppTable))],
        "/nodes" => [new("map", typeof(NodeMap)), new("nodes", typeof(NodeTable))],
        "/queues" =>
        [
            new("pool", typeof(PoolBars)), new("waiting", typeof(WaitingLine)), new("history", typeof(ShareCharts)),
            new("shares", typeof(QueueTable)), new("frameworks", typeof(FrameworkTable)),
            new("hours", typeof(QueueHours)),
        ],
        "/cluster" => [new("facts", typeof(ServerStatus)), new("events", typeof(EventTable))],
        "/packing" => [new("packing", typeof(PackingView))],
        "/resources" => [new("index", typeof(KindIndex))],
        "/apply" => [new("apply-targets", typeof(ApplyTargets))],
        _ => [],
    };

    /// <summary>Sorts rows by the column in <see cref="Sort"/>. Rows that compare equal keep their order.</summary>
    /// <param name="keyOf">Returns a row's value in a column, or null if there is no such column.</param>
    public IEnumerable<T> Sorted<T>(IEnumerable<T> rows, Func<T, string, IComparable?> keyOf) => Sort switch
    {
        "" => rows,
        ['-', .. var column] => rows.OrderByDescending(row => keyOf(row, column)),
        _ => rows.OrderBy(row => keyOf(row, Sort)),
    };

    /// <summary>Returns whether a row matches the filter: each word must occur in one of the given strings.</summary>
    public bool Shows(params ReadOnlySpan<string?> texts)
    {
        if (Filter.Length == 0) return true;
        foreach (var word in Filter.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        {
            var isFound = false;
            foreach (var text in texts) isFound |= text?.Contains(word, StringComparison.OrdinalIgnoreCase) == true;
            if (!isFound) return false;
        }

        return true;
    }
}

/// <summary>A part of a page that is updated independently.</summary>
/// <param name="Id">The element ID.</param>
/// <param name="Component">The component that renders it.</param>
/// <param name="IsAside">Whether it is shown in the side column on wide screens.</param>
/// <param name="IsWide">Whether it is shown above both columns.</param>
public sealed record PageSection(string Id, Type Component, bool IsAside = false, bool IsWide = false);
