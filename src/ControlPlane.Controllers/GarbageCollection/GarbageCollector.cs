using System.Collections.Concurrent;
using ControlPlane.Client.Informers;
using ControlPlane.Controllers.Definitions;
using ControlPlane.Controllers.Runtime;

namespace ControlPlane.Controllers.GarbageCollection;

/// <summary>
/// Tracks owner references across all kinds and implements background, foreground and orphan deletion.
/// </summary>
/// <remarks>
/// Not a plain reconciler, because it has no kind of its own and must not delete an object only because the owner is
/// missing from a stale cache. It confirms the owner's absence with a live read first.
/// </remarks>
internal sealed class GarbageCollector : KeyedController<ResourceKey>
{
    // Bounds the cache of owner UIDs confirmed absent (UIDs are never reused). It is cleared when full, at the cost of
    // a few reads.
    private const int AbsentMax = 100_000;

    // Ordered by kind. Hash order differs between processes, which would break the replay of a simulation seed.
    private readonly OrderedDictionary<GroupVersionKind, Informer> _informers = [];
    private readonly CustomKindInformers _custom;
    private readonly PlanExecutor _executor;
    private readonly ConcurrentDictionary<string, bool> _absent = [];

    // Objects whose owner is of a custom kind without a synced informer, so the owner's deletion could be missed.
    private readonly ConcurrentDictionary<ResourceKey, bool> _undecided = [];

    public GarbageCollector(ControllerContext context, string name, int workers,
        IEnumerable<ResourceDescriptor> resources, CustomKindInformers custom)
        : base(context, name, workers)
    {
        _custom = custom;
        _custom.OnChange(OnObjectChanged);
        _custom.OnKindSynced(RequeueUndecided);
        _executor = new(context.Client, context.Events, name);
        // Skip Events: they are numerous and are never owners or dependents.
        var watched = resources.Where(resource => resource is not { Custom: null, Kind.Kind: "Event" }
            && resource.Verbs.Contains("list") && resource.Verbs.Contains("watch")
            && resource.Verbs.Contains("delete")).ToList();
        foreach (var resource in watched) _informers.Add(resource.Kind, context.Informers.For(resource));
        foreach (var informer in _informers.Values) informer.OnChange(OnObjectChanged);
    }

    protected override Task WhenReadyAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(_informers.Values.Select(informer => informer.WhenSynced(cancellationToken)));

    protected override ResourceObject? ObjectOf(ResourceKey key) =>
        InformerOf(key.Resource.Kind)?.Cache.Get(key.Namespace, key.Name);

    protected override async Task<SyncResult> SyncAsync(ResourceKey key, CancellationToken cancellationToken)
    {
        if (InformerOf(key.Resource.Kind)?.Cache.Get(key.Namespace, key.Name) is not { } item) return SyncResult.Done();
        var lineage = Lineage.Read(item.Content.Span);
        var owners = new List<OwnerState>();
        // The owners of a terminating object are irrelevant. Only its dependents matter.
        if (!lineage.IsBeingDeleted)
        {
            foreach (var owner in lineage.Owners) owners.Add(await StateOfAsync(owner, item, cancellationToken));
        }

        // In the common case all owners exist and the dependents are not needed.
        var hasAllOwners = !lineage.IsBeingDeleted && owners.TrueForAll(state => state == OwnerState.Present);
        var dependents = hasAllOwners ? [] : DependentsOf(item.Uid);
        var cyclic = lineage.WaitsForDependents && !lineage.WaitsForOrphaning
            ? GarbageDecision.WaitingOwners(item, OwnerInCache)
            : [];
        dependents.RemoveAll(dependent => cyclic.Contains(dependent.Uid));
        // Removing the owner's finalizer is irreversible, and the cache may lack a new dependent, so list from the API.
        if (lineage.WaitsForOrphaning || (lineage.WaitsForDependents && dependents.Count == 0))
        {
            dependents = await StoredDependentsOfAsync(item, cancellationToken);
            dependents.RemoveAll(dependent => cyclic.Contains(dependent.Uid));
        }

        var outcome = await _executor.ExecuteAsync(
            GarbageDecision.For(item, lineage, owners, dependents), cancellationToken);
        Context.ReportRejection(Name, item, outcome);
        return outcome is PlanOutcome.Succeeded ? SyncResult.Done() : SyncResult.Failed();
    }

    private Informer? InformerOf(GroupVersionKind kind) => _informers.GetValueOrDefault(kind) ?? _custom.Find(kind);

    private void RequeueUndecided()
    {
        foreach (var key in _undecided.Keys.OrderBy(key => key.ToString(), StringComparer.Ordinal))
        {
            _undecided.TryRemove(key, out _);
            Queue.Add(key);
        }
    }

    private void OnObjectChanged(CacheChange change)
    {
        var now = change.New is null ? Lineage.None : Lineage.Read(change.New.Content.Span);
        var before = change.Old is null ? Lineage.None : Lineage.Read(change.Old.Content.Span);
        var isReplaced = change.New is not null && change.Old is not null && change.New.Uid != change.Old.Uid;
        var isSame = change.Old is not null && change.New is not null && !isReplaced && now.ContentEquals(before);
        // Most changes affect only the status, which is irrelevant to garbage collection.
        if (isSame) return;
        if (change.New is not null && (now.Owners.Length > 0 || now.WaitsForDependents || now.WaitsForOrphaning))
        {
            Queue.Add(change.New.Key);
        }

        if (change.Old is null) return;
        if (change.IsDeleted) _undecided.TryRemove(change.Old.Key, out _);
        if (change.IsDeleted || isReplaced)
        {
            // The CRD may be deleted too, and then a live read could not confirm the absence.
            if (change.Old.Resource.Custom is not null) MarkAbsent(change.Old.Uid);
            foreach (var dependent in DependentsOf(change.Old.Uid)) Queue.Add(dependent.Key);
        }

        // Owner references changed or a deletion started. Requeue the owners that may be unblocked, and the dependents.
        foreach (var owner in before.Owners)
        {
            if (OwnerInCache(owner, change.Old) is { } waiting
                && Lineage.Read(waiting.Content.Span) is { WaitsForDependents: true } or { WaitsForOrphaning: true })
            {
                Queue.Add(waiting.Key);
            }
        }

        if (now.WaitsForDependents)
        {
            foreach (var dependent in DependentsOf(change.Old.Uid)) Queue.Add(dependent.Key);
        }
    }

    private List<ResourceObject> DependentsOf(string uid)
    {
        var dependents = new List<ResourceObject>();
        foreach (var informer in _informers.Values.Concat(_custom.Informers))
        {
            dependents.AddRange(informer.Cache.Indexed(InformerSet.ByOwner.Name, uid));
        }

        return dependents;
    }

    private async Task<List<ResourceObject>> StoredDependentsOfAsync(
        ResourceObject owner, CancellationToken cancellationToken)
    {
        var dependents = new List<ResourceObject>();
        var builtIn = _informers.Values.Select(informer => informer.Resource);
        foreach (var kind in builtIn.Concat(await CustomKindInformers.ReadAsync(Context.Client, cancellationToken)))
        {
            // A namespaced object can only own objects in its own namespace.
            if (owner.Namespace is not null && !kind.IsNamespaced) continue;
            var list = await Context.Client.ListAsync(kind, new(owner.Namespace), cancellationToken);
            dependents.AddRange(list.Items
                .Where(item => Lineage.Read(item.Content.Span).Owners.Any(reference => reference.Uid == owner.Uid)));
        }

        return dependents;
    }

    private async Task<OwnerState> StateOfAsync(
        OwnerReference owner, ResourceObject dependent, CancellationToken cancellationToken)
    {
        var kindName = GroupVersionKind.From(owner.ApiVersion, owner.Kind);
        if (!_informers.ContainsKey(kindName))
        {
            // Record before the lookup, so that either the lookup or the kind's informer observes the owner's deletion.
            _undecided[dependent.Key] = true;
            if (_custom.Find(kindName)?.HasSynced == true) _undecided.TryRemove(dependent.Key, out _);
        }

        if (OwnerInCache(owner, dependent) is { } cached) return StateOf(cached);
        if (_absent.ContainsKey(owner.Uid)) return OwnerState.Absent;
        // The kind is not served, or the owner is namespaced and the dependent is not. Absence cannot be confirmed, so
        // delete nothing.
        if (InformerOf(kindName)?.Resource is not { } kind
            || kind.IsNamespaced && dependent.Namespace is null)
        {
            return OwnerState.Present;
        }

        var key = new ResourceKey(kind, kind.IsNamespaced ? dependent.Namespace : null, owner.Name);
        var found = await Context.Client.FindAsync(key, cancellationToken);
        if (found is not null && found.Uid == owner.Uid) return StateOf(found);
        MarkAbsent(owner.Uid);
        return OwnerState.Absent;
    }

    private void MarkAbsent(string uid)
    {
        if (_absent.Count >= AbsentMax) _absent.Clear();
        _absent[uid] = true;
    }

    private static OwnerState StateOf(ResourceObject owner) => Lineage.Read(owner.Content.Span).WaitsForDependents
        ? OwnerState.Waiting : OwnerState.Present;

    private ResourceObject? OwnerInCache(OwnerReference owner, ResourceObject dependent)
    {
        if (InformerOf(GroupVersionKind.From(owner.ApiVersion, owner.Kind)) is not { } informer) return null;
        var found = informer.Cache.Get(informer.Resource.IsNamespaced ? dependent.Namespace : null, owner.Name);
        return found?.Uid == owner.Uid ? found : null;
    }
}
