using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Client.Informers;
using ControlPlane.Client.Logging;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// Runs one reconciler: enqueues objects when they change, calls it with a snapshot of the caches, executes its plan
/// and requeues.
/// </summary>
internal class ReconcilerController<T, TReconciler> : KeyedController<ObjectName>
    where T : class, IResource<T>
    where TReconciler : IReconciler<T>
{
    // The controller's own writes reach the cache within milliseconds, or within 15 s if a watch restarts. Reconciling
    // earlier would repeat writes that the store then rejects. If a write is never observed, continue after this
    // timeout.
    private static readonly TimeSpan OwnWritesTimeout = TimeSpan.FromMinutes(1);

    // The rejections of one plan that are logged and recorded as events.
    private const int ReportsMax = 4;

    // A plan that asks to continue at once must not spin while it fails.
    private static readonly TimeSpan TimerAfterFailureMin = TimeSpan.FromMilliseconds(250);

    private static readonly byte[] KindName = Encoding.UTF8.GetBytes(T.Resource.Kind.Kind);

    private readonly TReconciler _reconciler;
    private readonly Informer _primary;
    private readonly ImmutableArray<Informer> _informers;
    private readonly ImmutableArray<Informer> _triggers;
    private readonly ImmutableArray<Informer> _current;
    private readonly ImmutableArray<ResourceDescriptor> _owned;
    private readonly ConcurrentDictionary<ObjectName, OwnWrites> _ownWrites = [];
    private readonly ConcurrentDictionary<ObjectName, HeldCreates> _heldCreates = [];
    private readonly ConcurrentDictionary<ObjectName, RejectedGroups> _rejectedGroups = [];
    private readonly LoopBrake _brake;

    public ReconcilerController(ControllerContext context, TReconciler reconciler, int workers)
        : base(context, TReconciler.Name, workers)
    {
        _reconciler = reconciler;
        Executor = new(context.Client, context.Events, Name);
        _brake = new((item, loop, hasEnded) => context.ReportLoop(Name, item, loop, hasEnded));
        var interest = TReconciler.Interest;
        _primary = context.Informers.For(interest.Primary);
        _informers = [_primary, .. interest.Sources.Select(InformerOf).Where(other => other != _primary).Distinct()];
        _triggers = [_primary, .. interest.Sources.Where(source => source.IsOwned || source.Resource == Offer.Resource)
            .Select(InformerOf)];
        _current = [.. interest.Sources.Where(source => source.IsCurrent).Select(InformerOf)];
        _owned = [.. interest.Sources.Where(source => source.IsOwned).Select(source => source.Resource).Distinct()];
        _primary.OnChange(change => _brake.OnChange(change.Name, changed: null));
        _primary.OnChange(interest.Concerns is { } concerns
            ? change =>
                Enqueue(change.Latest, (change, concerns), static state => AffectedKeys(state.change, state.concerns))
            : change => Queue.Add(change.Name));
        foreach (var source in interest.Sources)
        {
            Subscribe(source, InformerOf(source), enqueuesAll: interest.Concerns is null);
        }

        Informer InformerOf(Interest.Source source) =>
            context.Informers.For(source.Resource, interest.Queries.GetValueOrDefault(source.Resource.Kind));
    }

    protected PlanExecutor Executor { get; }

    /// <summary>Requeues all objects, after a change of an input that is not an API object.</summary>
    public void Resync()
    {
        foreach (var item in _primary.Cache.All()) Queue.Add(new(item.Namespace, item.Name));
    }

    protected override Task WhenReadyAsync(CancellationToken cancellationToken) =>
        Task.WhenAll(_informers.Select(informer => informer.WhenSynced(cancellationToken)));

    protected override async Task<SyncResult> SyncAsync(ObjectName key, CancellationToken cancellationToken)
    {
        if (DelayOf(key) is { } remaining) return SyncResult.Done(remaining, keepsBackoff: true);

        var world = await SnapshotAsync(key, cancellationToken);
        if (world.Get<T>(key.Namespace, key.Name) is not { } resource)
        {
            Forget(key);
            return SyncResult.Done();
        }

        using var span = ObjectTraces.Start("reconcile", T.Resource.Kind.Kind, resource.Metadata, world.Now);
        if (Decide(key, resource, world, cancellationToken)?.Expand(world) is not { } plan)
        {
            return SyncResult.Done(keepsBackoff: true);
        }

        var outcome = await Executor.ExecuteAsync(plan, world.HeldGroups, cancellationToken, IsDeleted);
        return ResultOf(key, plan, outcome, world);

        bool IsDeleted() => ObjectOf(key) is not { } latest || latest.Uid != resource.Metadata.Uid
            || latest.As<T>().Metadata.IsBeingDeleted != resource.Metadata.IsBeingDeleted;
    }

    /// <summary>Calls the reconciler. An override adds inputs that are not in the world.</summary>
    /// <returns>Null if an input is still being read, in which case the override must requeue the key.</returns>
    protected virtual Plan? Decide(ObjectName key, T resource, CacheWorld world, CancellationToken cancellationToken) =>
        _reconciler.Reconcile(resource, world);

    /// <summary>Records the outcome of a plan, and decides when to reconcile the object again.</summary>
    protected SyncResult ResultOf(ObjectName key, Plan plan, PlanOutcome outcome, CacheWorld world)
    {
        var now = Context.Time.GetUptime();
        TrackWrites(key, outcome.Writes, now);
        if (ObjectOf(key) is { } item && _brake.End(key, item, outcome, now) is { } quiet) Queue.AddAfter(key, quiet);
        Context.ReportFailures(Name, key, plan);
        if (outcome is PlanOutcome.Rejected || outcome.RejectedGroups.Count > 0 || plan.Failures.Count > 0)
        {
            ControllerMetrics.CountError(Name);
        }

        var retry = TrackGroups(key, plan, outcome, world, now);
        if (outcome is PlanOutcome.Succeeded && plan.Failures.Count == 0)
        {
            var after = Soonest(plan.ReconcileAfter, Soonest(retry, HeldFor(key, now)));
            if (retry is not null && plan.ReconcileAfter < TimerAfterFailureMin)
            {
                after = Soonest(retry, TimerAfterFailureMin);
            }

            return SyncResult.Done(after, keepsBackoff: !world.MayCreate);
        }

        var failed = outcome is PlanOutcome.Rejected { Rejection: var rejection }
            ? SyncResult.Failed(delay => OnRejected(key, rejection, rejection.DelayAfter(delay), world.MayCreate))
            : SyncResult.Failed();
        var timer = plan.ReconcileAfter < TimerAfterFailureMin ? TimerAfterFailureMin : plan.ReconcileAfter;
        return failed with { After = timer };
    }

    protected override ResourceObject? ObjectOf(ObjectName key) => _primary.Cache.Get(key.Namespace, key.Name);

    protected virtual void ReportRejection(ObjectName key, WriteRejection rejection, TimeSpan delay)
    {
        Context.Logger.RejectedUntil(Name, rejection.Subject, delay.TotalSeconds, rejection.Status.Message);
        if (ObjectOf(key) is { } item) Context.Events.RecordRejection(Name, item, rejection);
    }

    /// <summary>Delays the object's next reconcile until the cache has a later state of the object itself.</summary>
    protected void AwaitInCache(ObjectName key, ResourceObject item)
    {
        var writes = new Dictionary<GroupVersionKind, long>(_ownWrites.GetValueOrDefault(key)?.Revisions
            ?? ImmutableDictionary<GroupVersionKind, long>.Empty);
        writes[T.Resource.Kind] = Math.Max(item.ResourceVersion, writes.GetValueOrDefault(T.Resource.Kind));
        TrackWrites(key, writes, Context.Time.GetUptime());
    }

    private void Subscribe(Interest.Source source, Informer informer, bool enqueuesAll)
    {
        if (source.IsOwned)
        {
            OnChange(change =>
            {
                EnqueueOwner(change.New, source.GatherTime);
                EnqueueOwner(change.Old, source.GatherTime);
            });
        }

        // Skip changes while there are no primary objects. One that is created later is reconciled on arrival and sees
        // them then.
        if (source.Wakes is { } wakes)
        {
            OnChange(change =>
            {
                if (_primary.Cache.Count == 0) return;
                Enqueue(change.Latest, change.Latest, wakes);
                if (change is { Old: { } old, New: not null }) Enqueue(old, old, wakes);
            });
        }

        if (source.WakesInWorld is { } wakesInWorld)
        {
            OnChange(change =>
            {
                if (_primary.Cache.Count == 0) return;
                var world = new CacheWorld(_informers, Context.Time.GetUtcNow());
                Enqueue(change.Latest, world, wakesInWorld, source.GatherTime);
                // Check the old state too: a pod whose labels change also affects the Service that it leaves.
                if (change is { Old: { } old, New: not null }) Enqueue(old, world, wakesInWorld, source.GatherTime);
            });
        }

        if (source.WakesWhenGone is { } wakesWhenGone)
        {
            OnChange(change =>
            {
                if (change.IsDeleted) Enqueue(change.Latest, new(_informers, Context.Time.GetUtcNow()), wakesWhenGone);
            });
        }

        // If every primary object is reconciled once all caches have synced, the other kinds' initial lists add no key.
        void OnChange(Action<CacheChange> handler) => informer.OnChange(change =>
        {
            if (informer.HasSynced || !enqueuesAll) handler(change);
        });
    }

    private static ObjectName[] AffectedKeys(CacheChange change, Func<ResourceObject, bool> concerns) =>
        concerns(change.Latest) || concerns(change.Old ?? change.Latest) ? [change.Name] : [];

    private void EnqueueOwner(ResourceObject? owned, TimeSpan delay)
    {
        // Five controllers own pods, and at most one of them owns this pod. Filter before parsing.
        if (owned is not { MayHaveOwners: true } || owned.Content.Span.IndexOf(KindName) < 0) return;
        foreach (var owner in Lineage.Read(owned.Content.Span).Owners)
        {
            if (owner.Controller != true || owner.Kind != T.Resource.Kind.Kind
                || owner.ApiVersion != T.Resource.Kind.ApiVersion)
            {
                continue;
            }

            EnqueueFor(owned, new(T.Resource.IsNamespaced ? owned.Namespace : null, owner.Name), delay);
        }
    }

    private void EnqueueFor(ResourceObject changed, ObjectName key, TimeSpan delay)
    {
        var isItself = changed.Key == new ResourceKey(T.Resource, key.Namespace, key.Name);
        _brake.OnChange(key, isItself ? null : changed);
        Queue.AddAfter(key, delay);
    }

    private void Enqueue(ResourceObject changed, CacheWorld world,
        Func<ResourceObject, World, IEnumerable<ObjectName>> names, TimeSpan delay = default) =>
        Enqueue(changed, (changed, world, names), static state => state.names(state.changed, state.world), delay);

    // Runs on the informer's task, which must survive a bug in a plug-in.
    private void Enqueue<TState>(
        ResourceObject changed, TState state, Func<TState, IEnumerable<ObjectName>> names, TimeSpan delay = default)
    {
        try
        {
            foreach (var name in names(state)) EnqueueFor(changed, name, delay);
        }
        catch (Exception error)
        {
            Context.Logger.HandlerFailed(error, Name, changed.Key);
            Context.Events.RecordFailure(Name, changed.Key, changed.Uid, error);
        }
    }

    // An object's status summarizes its children. A new leader's cache may have the status but not yet those children,
    // and would count the same success twice. So wait for the child caches to catch up.
    protected async Task<CacheWorld> SnapshotAsync(ObjectName key, CancellationToken cancellationToken)
    {
        while (true)
        {
            var rejection = CreateRejection(key, Context.Time.GetUptime());
            var world = new CacheWorld(_informers, Context.Time.GetUtcNow(), rejection) { OwnedKinds = _owned };
            var revision = world.VersionOf(T.Resource, key);
            var behind = _current.FirstOrDefault(informer => world.RevisionOf(informer.Resource) < revision);
            if (behind is not null && await behind.CatchUpAsync(revision, cancellationToken)) continue;
            if (_rejectedGroups.TryGetValue(key, out var rejected) && rejected.Version == SpecVersionOf(key, world))
            {
                world.Rejected = rejected;
                world.HeldGroups = rejected.HeldAt(Context.Time.GetUptime());
            }

            return world;
        }
    }

    private static string SpecVersionOf(ObjectName key, CacheWorld world) =>
        world.Find(new(T.Resource, key.Namespace, key.Name)) is { } item
            ? $"{item.Uid} {item.ToDocument().Number("metadata", "generation")}"
            : "";

    // Returns the time until the next retry of a rejected group, or null if there is none.
    private TimeSpan? TrackGroups(ObjectName key, Plan plan, PlanOutcome outcome, CacheWorld world, TimeSpan now)
    {
        var before = world.Rejected;
        var rejected = before.After(plan, world.HeldGroups, outcome, now);
        // The status may show the errors. A change of an error's text waits for its retry, because it may never settle.
        if (!ReferenceEquals(rejected, before) && !rejected.Names.ToHashSet().SetEquals(before.Names)) Queue.Add(key);
        if (rejected.Entries.IsEmpty)
        {
            _rejectedGroups.TryRemove(key, out _);
            return null;
        }

        if (ReferenceEquals(before, RejectedGroups.None))
        {
            rejected = rejected with { Version = SpecVersionOf(key, world) };
        }

        _rejectedGroups[key] = rejected;
        foreach (var (group, rejection) in outcome.RejectedGroups.DistinctBy(one => one.Value).Take(ReportsMax))
        {
            if (!IsExpected(key, rejection)) ReportRejection(key, rejection, rejected.Entries[group].Until - now);
        }

        return rejected.NextRetry - now;
    }

    /// <summary>Returns how long a reconcile must wait, for its earlier writes or because it is in a loop.</summary>
    protected TimeSpan? DelayOf(ObjectName key) => AwaitsOwnWrites(key)
        ?? (ObjectOf(key) is { } item ? _brake.Begin(key, item, Context.Time.GetUptime()) : null);

    private TimeSpan? AwaitsOwnWrites(ObjectName key)
    {
        if (!_ownWrites.TryGetValue(key, out var writes)) return null;
        foreach (var informer in _triggers)
        {
            // The watch event for the write requeues the key. The delay is only a fallback.
            var remaining = writes.Until - Context.Time.GetUptime();
            if (writes.Revisions.TryGetValue(informer.Resource.Kind, out var revision)
                && informer.Revision < revision && remaining > TimeSpan.Zero)
            {
                return remaining;
            }
        }

        _ownWrites.TryRemove(key, out _);
        return null;
    }

    private void TrackWrites(ObjectName key, IReadOnlyDictionary<GroupVersionKind, long> writes, TimeSpan now)
    {
        if (writes.Count > 0) _ownWrites[key] = new(writes, now + OwnWritesTimeout);
    }

    private string? CreateRejection(ObjectName key, TimeSpan now)
    {
        if (!_heldCreates.TryGetValue(key, out var held)) return null;
        if (held.Until > now) return held.Rejection;
        _heldCreates.TryRemove(key, out _);
        return null;
    }

    private TimeSpan? HeldFor(ObjectName key, TimeSpan now) =>
        _heldCreates.TryGetValue(key, out var held) ? held.Until - now : null;

    private static TimeSpan? Soonest(TimeSpan? one, TimeSpan? other) => one is null || other < one ? other ?? one : one;

    // An object that is being deleted with its namespace is expected to lose its right to create.
    private static bool IsExpected(ObjectName key, WriteRejection rejection) =>
        rejection.Status.IsNamespaceGone && rejection.Subject.Namespace == key.Namespace;

    private void OnRejected(ObjectName key, WriteRejection rejection, TimeSpan delay, bool couldCreate)
    {
        if (!IsExpected(key, rejection)) ReportRejection(key, rejection, delay);
        if (!rejection.IsCreate) return;
        _heldCreates[key] = new(Context.Time.GetUptime() + delay, rejection.Status.Message);
        // Requeue immediately so that the rest of the plan runs without creates. Do so only once: a reconciler that
        // ignores MayCreate would otherwise spin.
        if (couldCreate) Queue.Add(key);
    }

    protected virtual void Forget(ObjectName key)
    {
        _brake.Forget(key);
        _ownWrites.TryRemove(key, out _);
        _heldCreates.TryRemove(key, out _);
        _rejectedGroups.TryRemove(key, out _);
    }

    private sealed record HeldCreates(TimeSpan Until, string Rejection);

    private sealed record OwnWrites(IReadOnlyDictionary<GroupVersionKind, long> Revisions, TimeSpan Until);
}
