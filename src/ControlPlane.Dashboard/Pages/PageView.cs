using System.Collections.Immutable;
using ControlPlane.Api.Documents;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Resources;
using ControlPlane.Dashboard.Cluster;
using ControlPlane.Dashboard.Components;
using Microsoft.AspNetCore.WebUtilities;

namespace ControlPlane.Dashboard.Pages;

/// <summary>One dashboard URL: its sections and their data.</summary>
/// <param name="Address">The path and query.</param>
/// <param name="Tab">The active tab.</param>
/// <param name="Filter">The search text. Empty matches everything.</param>
/// <param name="About">The object that a detail page shows.</param>
public sealed record PageView(
    string Address, string Tab, ImmutableArray<PageSection> Sections, string Filter, ResourceKey? About = null)
{
    /// <summary>The tabs and their paths.</summary>
    public static readonly ImmutableArray<(string Path, string Tab)> Tabs =
    [
        ("/", "Overview"), ("/work", "Workloads"), ("/nodes", "Nodes"), ("/queues", "Queues"),
        ("/cluster", "Cluster"), ("/apply", "Apply"),
    ];

    /// <summary>The sections at the top of every page: the displayed time and the search results.</summary>
    public static readonly ImmutableArray<PageSection> Above =
        [new("moment", typeof(DisplayedTime)), new("found", typeof(SearchResults))];

    /// <summary>The color modes of the node map. The first is the default.</summary>
    public static readonly ImmutableArray<string> ColorModes = ["requested", "used", "queue", "zone"];

    public string ColorBy { get; init; } = ColorModes[0];

    /// <summary>CPU usage by node name, if the map is colored by usage.</summary>
    public IReadOnlyDictionary<string, Quantity>? UsedCpu { get; init; }

    /// <summary>On the queues page, each queue's share in percent over the last few minutes.</summary>
    public ILookup<string, double>? Shares { get; init; }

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

    public string Title => About is { } key ? key.Name : Tab;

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

        if (ObjectAddresses.Find(path, kinds) is { } key)
        {
            return new(address, "Workloads",
                [new("verdict", typeof(ObjectSummary)), new("parts", typeof(OwnedObjects), IsAside: true),
                new("changes", typeof(ObjectChanges)), new("events", typeof(ObjectEvents)),
                new("yaml", typeof(ObjectYaml))], filter, key)
            {
                At = at,
            };
        }

        ImmutableArray<PageSection> sections = path switch
        {
            "/" =>
            [
                new("troubles", typeof(ProblemList)), new("happening", typeof(InProgress)),
                new("map", typeof(NodeMap), IsAside: true), new("shares", typeof(QueueTable), IsAside: true),
                new("schedules", typeof(Schedules), IsAside: true),
            ],
            "/work" => [new("work", typeof(WorkloadTable))],
            "/nodes" => [new("map", typeof(NodeMap)), new("nodes", typeof(NodeTable))],
            "/queues" => [new("shares", typeof(QueueTable)), new("waiting", typeof(PendingPods))],
            "/cluster" => [new("facts", typeof(ServerStatus)), new("events", typeof(EventTable))],
            "/apply" => [new("apply-targets", typeof(ApplyTargets))],
            _ => [],
        };
        return sections.IsEmpty ? null : new(address, Tabs.First(tab => tab.Path == path).Tab, sections, filter)
        {
            At = at,
            ColorBy = ColorModes.FirstOrDefault(one => one == values.GetValueOrDefault("by"), ColorModes[0]),
        };
    }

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
public sealed record PageSection(string Id, Type Component, bool IsAside = false);
