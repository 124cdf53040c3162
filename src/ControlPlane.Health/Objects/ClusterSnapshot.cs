using System.Collections.Concurrent;
using System.Collections.Immutable;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Health.Problems;

namespace ControlPlane.Health.Objects;

/// <summary>An immutable snapshot of the cluster's objects, and of their problems.</summary>
public sealed class ClusterSnapshot
{
    // Bounds the owner chain. A CronJob's pod has two ancestors, and plug-ins may add more.
    private const int OwnersMax = 10;

    // Excludes pods, events, nodes and namespaces, which are numerous and do not own workloads.
    private readonly Dictionary<string, ClusterItem> _ownersByUid = [];
    private readonly Dictionary<string, string?> _queueByNamespace = [];
    private readonly ILookup<string?, ClusterItem> _owned;
    private readonly ILookup<string?, ClusterItem> _podsByNode;
    private readonly ILookup<string, Event> _warnings;
    private readonly IReadOnlyDictionary<string, ServiceTraffic> _traffic;
    private readonly List<Event> _authenticEvents;
    private readonly List<ClusterItem> _events = [];
    private readonly List<ClusterItem> _supporting = [];
    private readonly List<ClusterItem> _hidden = [];
    private readonly List<ClusterItem> _withEvents = [];
    private readonly ConcurrentDictionary<ResourceKey, ClusterItem?> _foundPods = [];
    private readonly ConcurrentDictionary<string, NodeUse> _uses = [];
    private readonly Lazy<PoolCapacity?> _pool;

    /// <param name="items">The objects of all watched kinds.</param>
    /// <param name="webhooks">The webhooks that are failing. Null for none.</param>
    /// <param name="may">The viewer's permissions. Null for all.</param>
    /// <param name="serverProblems">The problems that no watched object shows. Null for none.</param>
    public ClusterSnapshot(
        IEnumerable<ClusterItem> items, DateTimeOffset now, IReadOnlyList<FailingWebhook>? webhooks = null,
        Func<ViewerPermission, bool>? may = null, IReadOnlyList<ClusterProblem>? serverProblems = null)
        : this(items, now, webhooks, may, serverProblems, ConfigKeys.Unknown)
    {
    }

    /// <param name="traffic">By the UID of the Service. Null to read it from the Leases among the items.</param>
    internal ClusterSnapshot(
        IEnumerable<ClusterItem> items, DateTimeOffset now, IReadOnlyList<FailingWebhook>? webhooks,
        Func<ViewerPermission, bool>? may, IReadOnlyList<ClusterProblem>? serverProblems,
        ConfigKeys configs, IReadOnlyDictionary<string, ServiceTraffic>? traffic = null)
    {
        Now = now;
        Configs = configs;
        _pool = new(() => PoolCapacity.Of(this));
        UnwatchedProblems = serverProblems ?? [];
        FailingWebhooks = webhooks ?? [];
        May = may ?? (_ => true);
        var nodes = new List<Node>();
        var parts = new List<ClusterItem>();
        var all = new List<ClusterItem>();
        foreach (var item in items)
        {
            if (item.Pod is null && item.View is Event)
            {
                _events.Add(item);
                continue;
            }

            if (item.Pod is null && WatchedKind.IsHidden(item.View))
            {
                _hidden.Add(item);
                continue;
            }

            all.Add(item);
            if (item.Pod is not null) parts.Add(item);
            else if (item.View is Node node) nodes.Add(node);
            else if (item.View is Namespace) _queueByNamespace[item.Key.Name] = QueueLabelOf(item);
            else if (WatchedKind.IsSupporting(item.View)) _supporting.Add(item);
            // A client that writes directly to the store can give two objects the same UID.
            else if (_ownersByUid.TryAdd(item.Object.Uid, item) && item.View is not Queue) parts.Add(item);
        }

        Items = all;
        _traffic = traffic ?? ServiceTraffic.OfAll(_hidden.Select(item => item.View).OfType<Lease>(), now);
        Nodes = [.. nodes.OrderBy(node => node.Metadata.Name, StringComparer.Ordinal)];
        _owned = parts.ToLookup(OwnerUidOf);
        _authenticEvents = AuthenticEvents();
        _podsByNode = parts.Where(item => item.Pod is not null).ToLookup(item => item.NodeName);
        _warnings = _authenticEvents.Where(
            clusterEvent => clusterEvent.Type == "Warning" && clusterEvent.InvolvedObject.Uid is not null)
            .OrderByDescending(TimeOf).ToLookup(
                clusterEvent => clusterEvent.InvolvedObject.Uid!, StringComparer.Ordinal);
        Workloads = [.. FindWorkloads()];
        Problems = ProblemDetector.Of(this);
    }

    public DateTimeOffset Now { get; }

    /// <summary>The revision of a historical snapshot, or null for the live state.</summary>
    public long? Revision { get; init; }

    public ImmutableArray<Node> Nodes { get; }

    /// <summary>The pods that wait for a node, unordered.</summary>
    internal IEnumerable<ClusterItem> Queued => _podsByNode[null].Where(item => item.IsQueued);

    /// <summary>Those that belong to a PodGroup.</summary>
    internal ILookup<(string? Namespace, string? Group), ClusterItem> QueuedByGroup => field ??= Queued
        .Where(item => item.Pod!.Spec.SchedulingGroup is not null)
        .ToLookup(item => (item.Key.Namespace, item.Pod!.Spec.SchedulingGroup!.PodGroupName));

    /// <summary>Null if the viewer may read neither queues nor nodes.</summary>
    internal PoolCapacity? Pool => _pool.Value;

    /// <summary>The events, newest first, except those about objects of another namespace.</summary>
    public IReadOnlyList<Event> Events => field ??= [.. _authenticEvents.OrderByDescending(TimeOf)];

    /// <summary>The workloads, sorted by namespace and name.</summary>
    public ImmutableArray<WorkItem> Workloads { get; }

    /// <summary>The problems that need attention, most severe first.</summary>
    public ImmutableArray<ClusterProblem> Problems { get; }

    public IEnumerable<ClusterItem> Queues => _ownersByUid.Values.Where(item => item.View is Queue)
        .OrderBy(item => item.Metadata.Name, StringComparer.Ordinal);

    /// <summary>All objects except events, and those of the kinds that are watched only for problems.</summary>
    public IReadOnlyList<ClusterItem> Items { get; }

    /// <summary>Decides which buttons the viewer is offered.</summary>
    public Func<ViewerPermission, bool> May { get; }

    /// <summary>Not filtered by permissions. Show one only if its configuration is in this snapshot.</summary>
    internal IReadOnlyList<FailingWebhook> FailingWebhooks { get; }

    /// <summary>Not filtered by permissions. Use one only for whoever may list its kind.</summary>
    internal ConfigKeys Configs { get; }

    /// <summary>The problems that no watched object shows. Show one only to whoever may get its object.</summary>
    internal IReadOnlyList<ClusterProblem> UnwatchedProblems { get; }

    /// <summary>The kinds that could not be listed, so that the lack of an object proves nothing.</summary>
    internal IReadOnlyList<ResourceDescriptor> UnlistedKinds { get; init; } = [];

    /// <summary>The objects that belong to no workload, such as Services, claims and plug-ins.</summary>
    internal IEnumerable<ClusterItem> Supporting => _supporting.Concat(_hidden);

    /// <summary>The sorted names of the namespaces that the viewer may get, or in which it sees a workload.</summary>
    public IReadOnlyList<string> Namespaces => field ??= [.. _queueByNamespace.Keys
        .Union(Workloads.Select(workload => workload.Item.Key.Namespace).OfType<string>())
        .Order(StringComparer.Ordinal)];

    /// <summary>The <see cref="Problems"/> of apps, without those that another one explains.</summary>
    internal ILookup<(string? Namespace, string? App), ClusterProblem> ProblemsByApp => field ??= Problems
        .Where(problem => problem is { App: not null, CausedBy: null })
        .ToLookup(problem => (problem.About.Namespace, problem.App));

    /// <summary>The <see cref="Items"/> that are the subject of an event.</summary>
    internal IReadOnlyList<ClusterItem> WithEvents => _withEvents;

    /// <summary>By namespace and name.</summary>
    internal ILookup<(string?, string), DatabaseServer> DatabaseServers => field ??= _hidden.Select(item => item.View)
        .OfType<DatabaseServer>().ToLookup(server => (server.Metadata.Namespace, server.Metadata.Name));

    private ILookup<ResourceDescriptor, ClusterItem> ItemsByKind =>
        field ??= Items.Concat(_events).ToLookup(item => item.Object.Resource);

    private Dictionary<string, QueueSpec> QueueSpecs => field ??= Queues.DistinctBy(item => item.Key.Name)
        .ToDictionary(item => item.Key.Name, item => ((Queue)item.View).Spec);

    private ILookup<string?, Event> EventsByUid => field ??= _authenticEvents.ToLookup(one => one.InvolvedObject.Uid);

    private ILookup<ResourceKey, ClusterItem> OthersByKey =>
        field ??= Items.Where(item => item.Pod is null).ToLookup(item => item.Key);

    /// <summary>Returns the snapshot of only the objects that a viewer may list, without the survey.</summary>
    /// <param name="may">Called for every object, so it should cache its results.</param>
    public ClusterSnapshot Filter(Func<ViewerPermission, bool> may)
    {
        var unwatched = UnwatchedProblems.Where(problem => problem.SurveyId is null).ToList();
        var visible = Items.Concat(_events).Concat(_hidden).Where(IsVisible);
        return new(visible, Now, FailingWebhooks, may, unwatched, Configs, _traffic) { Revision = Revision };

        // A team can get its own namespace, but not list namespaces.
        bool IsVisible(ClusterItem item) => may(new("list", item.Key.Resource, item.Key.Namespace))
            || (item.View is Namespace && may(ViewerPermission.On("get", item.Key)));
    }

    /// <summary>Returns null if the Service has had no recent request.</summary>
    internal ServiceTraffic? TrafficOf(ClusterItem service) => _traffic.GetValueOrDefault(service.Object.Uid);

    /// <summary>Returns the unfinished pods on a node.</summary>
    public IEnumerable<Pod> PodsOn(string node) => _podsByNode[node].Select(item => item.Pod!);

    public IEnumerable<ClusterItem> PodItemsOn(string node) => _podsByNode[node];

    /// <summary>Returns the events, or the <see cref="Items"/> of another kind, unordered.</summary>
    public IEnumerable<ClusterItem> ItemsOf(ResourceDescriptor kind) => ItemsByKind[kind];

    /// <summary>Returns the workloads, pods and custom objects that an object controls directly.</summary>
    public IEnumerable<ClusterItem> OwnedBy(string uid) => _owned[uid];

    /// <summary>Returns null if the object has no controller in this snapshot.</summary>
    internal ClusterItem? ControllerOf(ClusterItem item) => _ownersByUid.GetValueOrDefault(OwnerUidOf(item) ?? "");

    public string QueueOf(Pod pod) => QueueOf(pod.Metadata.Namespace!);

    public string QueueOf(string @namespace) => _queueByNamespace.GetValueOrDefault(@namespace) ?? Queue.DefaultName;

    /// <summary>Returns a queue, then its parent, and so on. The step count bounds a cycle of parents.</summary>
    internal IEnumerable<(string Name, QueueSpec Spec)> QueueAndAncestors(string queue)
    {
        for (var step = 0; step < QueueSpecs.Count && QueueSpecs.TryGetValue(queue, out var spec); step++)
        {
            yield return (queue, spec);
            queue = spec.Parent ?? "";
        }
    }

    /// <summary>Returns any object with its descendants, also if it is a part of a larger workload.</summary>
    internal WorkItem SubtreeOf(ClusterItem item)
    {
        var line = SelfAndDescendants(item);
        var parts = line.Skip(1).Where(part => part.Pod is null);
        return new(item, [.. parts], [.. line.Where(part => part.Pod is not null)]);
    }

    internal NodeUse UseOf(Node node) =>
        _uses.GetOrAdd(node.Metadata.Name, name => NodeUse.Of(node, _podsByNode[name]));

    /// <summary>Returns the pod itself, or the pods that another object owns transitively, newest first.</summary>
    public IEnumerable<Pod> PodsOf(ResourceKey key) => ClusterItem.PodsIn(PodItemsOf(key));

    /// <summary>Like <see cref="PodsOf"/>, but unordered.</summary>
    public IEnumerable<ClusterItem> PodItemsOf(ResourceKey key) => SubtreeAt(key).Where(part => part.Pod is not null);

    public static DateTimeOffset TimeOf(Event clusterEvent) =>
        clusterEvent.LastTimestamp ?? clusterEvent.EventTime ?? clusterEvent.Metadata.CreationTimestamp;

    /// <summary>Returns all events for an object, unordered.</summary>
    internal IEnumerable<Event> EventsAbout(string uid) => EventsByUid[uid];

    /// <summary>Returns the warning events for an object, newest first.</summary>
    public IEnumerable<Event> WarningsAbout(string uid) => _warnings[uid];

    /// <summary>
    /// Returns the workload that an object is or belongs to. Returns null if the object runs no pods or does not exist.
    /// </summary>
    public WorkItem? WorkloadOf(ResourceKey key)
    {
        if (Find(key) is not { } item) return null;
        var top = RootOf(item);
        return Workloads.FirstOrDefault(workload => ReferenceEquals(workload.Item, top));
    }

    /// <summary>Returns the UIDs of an object and all its descendants.</summary>
    public IReadOnlySet<string> SubtreeUidsOf(ResourceKey key) =>
        SubtreeAt(key).Select(one => one.Object.Uid).ToHashSet(StringComparer.Ordinal);

    /// <summary>Returns one of the <see cref="Items"/>. Finding a pod takes a scan of all of them.</summary>
    public ClusterItem? Find(ResourceKey key) => key.Resource == Pod.Resource
        ? _foundPods.GetOrAdd(key, _ => Items.FirstOrDefault(item => item.Pod is not null && item.Key == key))
        : OthersByKey[key].FirstOrDefault();

    private static string? QueueLabelOf(ClusterItem item) =>
        item.Metadata.Labels?.GetValueOrDefault(Queue.NamespaceLabel);

    // Users can write any UID into an owner reference, but an owner is never in another namespace.
    private string? OwnerUidOf(ClusterItem item) =>
        item.OwnerUid is { } uid && _ownersByUid.GetValueOrDefault(uid)?.Object.Namespace is { } home
            && home != item.Object.Namespace ? null : item.OwnerUid;

    // Likewise, an event can name any object. Those about cluster-scoped objects are stored in two system namespaces.
    private List<Event> AuthenticEvents()
    {
        var events = _events.ConvertAll(item => (Event)item.View);
        var uids = events.Select(one => one.InvolvedObject.Uid).ToHashSet();
        _withEvents.AddRange(Items.Where(item => uids.Contains(item.Object.Uid)));

        // An agent's events name its node in place of a UID.
        var nodes = Nodes.Select(node => (Uid: node.Metadata.Name, Home: (string?)null));
        var homes = _withEvents.Select(item => (item.Object.Uid, Home: item.Object.Namespace)).Concat(nodes)
            .ToLookup(one => (string?)one.Uid, one => one.Home);
        return events.FindAll(one => homes[one.InvolvedObject.Uid].DefaultIfEmpty(one.InvolvedObject.Namespace)
            .All(home => string.IsNullOrEmpty(home)
                ? one.Metadata.Namespace is "default" or "kube-system" : one.Metadata.Namespace == home));
    }

    // Objects with the same owner are either all roots or all not.
    private IEnumerable<WorkItem> FindWorkloads() => _owned
        .Where(siblings => ReferenceEquals(RootOf(siblings.First()), siblings.First())).SelectMany(siblings => siblings)
        .OrderBy(item => item.Object.Namespace, StringComparer.Ordinal)
        .ThenBy(item => item.Object.Name, StringComparer.Ordinal)
        .Select(SubtreeOf);

    // A DatabaseServer owns its members without being their controller, so each is a workload of its own.
    private IEnumerable<ClusterItem> SubtreeAt(ResourceKey key)
    {
        if (key.Resource != DatabaseServer.Resource) return Find(key) is { } item ? SelfAndDescendants(item) : [];
        var uid = DatabaseServers[(key.Namespace, key.Name)].FirstOrDefault()?.Metadata.Uid;
        var members = ItemsOf(StatefulSet.Resource).Where(set => set.Key.Namespace == key.Namespace
            && set.Metadata.OwnerReferences?.Any(owner => owner.Uid == uid) == true);
        return members.SelectMany(SelfAndDescendants);
    }

    // Returns an object followed by its descendants. Users can write owner references, so cycles are possible.
    private List<ClusterItem> SelfAndDescendants(ClusterItem item)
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

    // Stops below a custom object, because only its children have a known status. An object in an owner cycle is its
    // own root.
    internal ClusterItem RootOf(ClusterItem item)
    {
        var top = item;
        for (var step = 0; step < OwnersMax; step++)
        {
            if (OwnerUidOf(top) is not { } owner || !_ownersByUid.TryGetValue(owner, out var above)
                || above.View is CustomView or Queue)
            {
                return top;
            }

            top = above;
        }

        return item;
    }
}
