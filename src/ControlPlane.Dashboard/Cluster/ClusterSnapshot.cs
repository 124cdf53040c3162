using System.Collections.Concurrent;
using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Resources;

namespace ControlPlane.Dashboard.Cluster;

/// <summary>The cluster as the dashboard shows it, frozen at one moment.</summary>
public sealed class ClusterSnapshot
{
    // A pod of a CronJob has two owners above it, and plug-ins may add some.
    private const int OwnersMax = 10;

    // All but pods, events, nodes and namespaces, which are many and head no workload of others.
    private readonly Dictionary<string, ClusterItem> _ownersByUid = [];
    private readonly Dictionary<string, string?> _queueByNamespace = [];
    private readonly ILookup<string?, ClusterItem> _owned;
    private readonly ILookup<string?, ClusterItem> _podsByNode;
    private readonly ILookup<string, Event> _warnings;
    private readonly List<Event> _events = [];
    private readonly ConcurrentDictionary<ResourceKey, ClusterItem?> _found = [];
    private readonly ConcurrentDictionary<string, NodeUse> _uses = [];

    /// <param name="items">Objects of all kinds that are followed.</param>
    public ClusterSnapshot(IEnumerable<ClusterItem> items, DateTimeOffset now)
    {
        Now = now;
        var (nodes, parts, all) = (new List<Node>(), new List<ClusterItem>(), new List<ClusterItem>());
        foreach (var item in items)
        {
            if (item.Pod is null && item.View is Event news)
            {
                _events.Add(news);
                continue;
            }

            all.Add(item);
            if (item.Pod is not null) parts.Add(item);
            else if (item.View is Node node) nodes.Add(node);
            else if (item.View is Namespace) _queueByNamespace[item.Key.Name] = QueueLabelOf(item);
            // A program that writes into the store itself can give two objects one uid.
            else if (_ownersByUid.TryAdd(item.Object.Uid, item) && item.View is not Queue) parts.Add(item);
        }

        Items = all;
        Nodes = [.. nodes.OrderBy(node => node.Metadata.Name, StringComparer.Ordinal)];
        _owned = parts.ToLookup(item => item.OwnerUid);
        _podsByNode = parts.Where(item => item.Pod is not null).ToLookup(item => item.NodeName);
        _warnings = _events.Where(news => news.Type == "Warning" && news.InvolvedObject.Uid is not null)
            .OrderByDescending(TimeOf).ToLookup(news => news.InvolvedObject.Uid!, StringComparer.Ordinal);
        Workloads = [.. FindWorkloads()];
        Troubles = TroubleSearch.Of(this);
    }

    public DateTimeOffset Now { get; }

    /// <summary>The revision of a snapshot of the past. Null: this is the present.</summary>
    public long? Revision { get; init; }

    public ImmutableArray<Node> Nodes { get; }

    /// <summary>Pods that wait for a node.</summary>
    public IEnumerable<Pod> Waiting => ClusterItem.PodsIn(_podsByNode[null]).Where(pod => !pod.IsFinished);

    /// <summary>The newest first.</summary>
    public IReadOnlyList<Event> Events => field ??= [.. _events.OrderByDescending(TimeOf)];

    /// <summary>In the order of their namespaces and names.</summary>
    public ImmutableArray<WorkItem> Workloads { get; }

    /// <summary>Everything that needs a person, the worst first.</summary>
    public ImmutableArray<Trouble> Troubles { get; }

    public IEnumerable<ClusterItem> Queues => _ownersByUid.Values.Where(item => item.View is Queue)
        .OrderBy(item => item.Metadata.Name, StringComparer.Ordinal);

    /// <summary>All but events.</summary>
    public IReadOnlyList<ClusterItem> Items { get; }

    /// <summary>The unfinished pods of a node.</summary>
    public IEnumerable<Pod> PodsOn(string node) => _podsByNode[node].Select(item => item.Pod!);

    public string QueueOf(Pod pod) => _queueByNamespace.GetValueOrDefault(pod.Metadata.Namespace!) ?? Queue.DefaultName;

    internal NodeUse UseOf(Node node) =>
        _uses.GetOrAdd(node.Metadata.Name, name => NodeUse.Of(node, _podsByNode[name]));

    /// <summary>The pod itself, or the pods below another object; the newest first.</summary>
    public IEnumerable<Pod> PodsOf(ResourceKey key) => Find(key) is { } item ? ClusterItem.PodsIn(LineOf(item)) : [];

    public static DateTimeOffset TimeOf(Event news) =>
        news.LastTimestamp ?? news.EventTime ?? news.Metadata.CreationTimestamp;

    /// <summary>The newest first.</summary>
    public IEnumerable<Event> WarningsAbout(string uid) => _warnings[uid];

    /// <summary>The workload that an object is or belongs to; null for what runs no pods, and for what is
    /// gone.</summary>
    public WorkItem? WorkloadOf(ResourceKey key)
    {
        if (Find(key) is not { } item) return null;
        var top = TopOf(item);
        return Workloads.FirstOrDefault(workload => ReferenceEquals(workload.Item, top));
    }

    /// <summary>The uids of an object and of everything below it.</summary>
    public IReadOnlySet<string> FamilyOf(ResourceKey key) => Find(key) is not { } item ? new HashSet<string>()
        : LineOf(item).Select(one => one.Object.Uid).ToHashSet(StringComparer.Ordinal);

    private static string? QueueLabelOf(ClusterItem item) =>
        item.Metadata.Labels?.GetValueOrDefault(Queue.NamespaceLabel);

    private ClusterItem? Find(ResourceKey key) => _found.GetOrAdd(key, _ =>
        Items.FirstOrDefault(item => (item.Pod is not null) == (key.Resource == Pod.Resource) && item.Key == key));

    // Objects of one owner are all at the top, or none of them is.
    private IEnumerable<WorkItem> FindWorkloads() => _owned
        .Where(siblings => ReferenceEquals(TopOf(siblings.First()), siblings.First())).SelectMany(siblings => siblings)
        .OrderBy(item => item.Object.Namespace, StringComparer.Ordinal)
        .ThenBy(item => item.Object.Name, StringComparer.Ordinal)
        .Select(LineOf)
        .Select(line => new WorkItem(line[0], [.. line.Skip(1).Where(part => part.Pod is null)],
            [.. line.Where(part => part.Pod is not null)]));

    // An object, then everything below it. Users write owners by hand, so an object can stand below itself.
    private List<ClusterItem> LineOf(ClusterItem item)
    {
        List<ClusterItem> line = [item];
        for (var next = 0; next < line.Count; next++)
        {
            if (line[next].Pod is not null) continue;
            line.AddRange(_owned[line[next].Object.Uid].Where(part => part.Pod is not null
                || part.Object.Uid != item.Object.Uid));
        }

        return line;
    }

    // The way up ends below an object of a kind that users defined: only its parts can tell how they are. An object
    // whose owners go in a circle stands for itself.
    private ClusterItem TopOf(ClusterItem item)
    {
        var top = item;
        for (var step = 0; step < OwnersMax; step++)
        {
            if (top.OwnerUid is not { } owner || !_ownersByUid.TryGetValue(owner, out var above)
                || above.View is CustomView or Queue)
            {
                return top;
            }

            top = above;
        }

        return item;
    }
}
