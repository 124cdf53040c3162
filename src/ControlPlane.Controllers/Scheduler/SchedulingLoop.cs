using System.Threading.Channels;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.ConfigMaps;
using ControlPlane.Api.Kinds.Frameworks;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Kinds.PodDisruptionBudgets;
using ControlPlane.Api.Kinds.PodGroups;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Queues;
using ControlPlane.Client.Informers;
using ControlPlane.Client.Logging;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Scheduler.Accounting;
using ControlPlane.Controllers.Scheduler.Offers;
using ControlPlane.Controllers.Scheduler.Rebalancing;
using ControlPlane.Controllers.Scheduler.Status;
using ControlPlane.Scheduling;
using ControlPlane.Scheduling.Constraints;
using ControlPlane.Scheduling.State;
using ControlPlane.Scheduling.Status;

namespace ControlPlane.Controllers.Scheduler;

/// <summary>Feeds changes to <see cref="SchedulingPass"/>, and writes its decisions.</summary>
public sealed class SchedulingLoop : IController
{
    // An event for every pod in a burst would cost as much as scheduling it. Conditions and spec.nodeName still show
    // the result.
    private const int ScheduledEventsPerSecondMax = 100;

    private const int ConcurrentRequestsMax = 8;

    // A pod that fits but cannot be bound is in every round, which postpones all preemptions and reports.
    private const int RejectionsMax = 4;

    // The delay after a failure that cannot be traced to an object and so may recur immediately.
    private static readonly TimeSpan RestartDelay = TimeSpan.FromSeconds(1);

    // Timers round down to milliseconds, and would fire just before the end of a pause.
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(1);

    private readonly ControllerContext _context;

    // Pods come last, after the objects that they depend on.
    private readonly Informer[] _informers;

    // Only the ledger reads them, so a change causes no round.
    private readonly Informer _configMaps;
    private readonly UnschedulableReporter _reports;
    private readonly GangStatusWriter _gangs;
    private readonly Quarantine _quarantine;
    private readonly Rebalancer _rebalancer;
    private readonly UsageLedger _ledger;
    private readonly EvictionWriter _evictions;
    private readonly SearchThrottle _throttle;

    // Replaced after a failed pass, which may leave it half updated.
    private SchedulingPass _pass = new(new ClusterState());

    // Deliberately unbounded: it only references objects that the caches already hold, and an informer must never
    // block. A null item is a timer tick.
    private readonly Channel<CacheChange?> _changes =
        Channel.CreateUnbounded<CacheChange?>(new() { SingleReader = true });

    // Rate-limits "Scheduled" events per second.
    private long _eventSecondStart;
    private int _eventCount;

    public SchedulingLoop(ControllerContext context)
    {
        _context = context;
        ResourceDescriptor[] kinds =
        [
            Queue.Resource, Namespace.Resource, Node.Resource, .. VolumeConstraints.Kinds, PodDisruptionBudget.Resource,
            CompositePodGroup.Resource, PodGroup.Resource, Framework.Resource, Offer.Resource, Pod.Resource,
        ];
        _informers = [.. kinds.Select(context.Informers.For)];
        _configMaps = context.Informers.For(ConfigMap.Resource);
        _reports = new(context);
        _gangs = new(context);
        _quarantine = new(context);
        _rebalancer = new(context);
        _ledger = new(context, _configMaps);
        _evictions = new(context, _reports);
        _throttle = new(context.Time);
    }

    public string Name => ClusterState.SchedulerName;

    /// <summary>The time after which a queue's past usage counts half.</summary>
    public TimeSpan UsageHalfLife { get; init; } = UsageClock.DefaultHalfLife;

    /// <summary>A test hook. See <see cref="ClusterState.OnCandidate"/>.</summary>
    internal Action<ScheduledPod>? OnCandidate { get; init; }

    private ClusterState State => _pass.State;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            foreach (var informer in _informers.Append(_configMaps)) await informer.WhenSynced(cancellationToken);
            while (true)
            {
                try
                {
                    await ScheduleAsync(cancellationToken);
                }
                catch (Exception error) when (!cancellationToken.IsCancellationRequested)
                {
                    _context.Logger.RoundFailed(error, Name);
                    ControllerMetrics.CountError(Name);
                    await RecoverAsync(error, cancellationToken);
                }
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The leadership term has ended. The next leader starts from the stored bindings.
        }
    }

    /// <summary>A test hook that replaces <see cref="RunAsync"/>, for a deterministic order of events.</summary>
    /// <param name="watch">Returns all objects at the first call, and then the changes since the last one.</param>
    /// <returns>The state, and a function that runs rounds until the loop would wait for a change.</returns>
    internal (ClusterState State, Func<Task> Step) StartStepping(
        Func<IEnumerable<CacheChange>> watch, CancellationToken cancellationToken)
    {
        _pass = new(NewState());
        var offers = new OfferWriter(_context, State);
        var volumes = new VolumeReserver(_context, State, State.Volumes!);
        Deliver();
        _pass.Restore();
        return (State, StepAsync);

        async Task StepAsync()
        {
            Deliver();
            while (await RunPassAsync(offers, volumes, cancellationToken)) Deliver();
            await _gangs.WriteAsync(State, cancellationToken);
            _ledger.Write(cancellationToken);
            await _ledger.WhenIdle();
            _rebalancer.Update(State, cancellationToken);
            await _rebalancer.WhenIdle();
        }

        void Deliver()
        {
            foreach (var change in watch()) _changes.Writer.TryWrite(change);
            ApplyChanges();
        }
    }

    /// <summary>Builds the state from the caches and schedules until canceled.</summary>
    private async Task ScheduleAsync(CancellationToken cancellationToken)
    {
        _pass = new(NewState());
        var offers = new OfferWriter(_context, State);
        var queues = _context.Informers.For(Queue.Resource);
        var frameworks = _context.Informers.For(Framework.Resource);
        var volumes = new VolumeReserver(_context, State, State.Volumes!);
        DerivedStatusWriter[] statuses =
        [
            new(_context, queues, QueueStatuses.Of) { PassiveField = StoredUsage.Field },
            new(_context, frameworks, FrameworkStatuses.Of),
        ];
        // An offer can have become pods between the lists of the two kinds.
        if (frameworks.Cache.Count > 0) await CatchUpAsync(cancellationToken);
        using var metrics = new SchedulerMetrics(_context.Time);
        var subscriptions = new List<IDisposable>();
        try
        {
            foreach (var informer in _informers)
            {
                subscriptions.Add(informer.OnChange(change => _changes.Writer.TryWrite(change)));
            }

            ApplyChanges();
            _pass.Restore();
            _changes.Writer.TryWrite(null);
            // Flushes rate-limited writes even if nothing else changes.
            using var ticker = _context.Time.CreateTimer(
                _ => _changes.Writer.TryWrite(null), null, DerivedStatusWriter.Interval, DerivedStatusWriter.Interval);
            while (await _changes.Reader.WaitToReadAsync(cancellationToken))
            {
                ApplyChanges();
                while (await RunPassAsync(offers, volumes, cancellationToken))
                {
                    ApplyChanges();
                    // With a backlog, the loop may not become idle for minutes.
                    Publish();
                }

                if (_throttle.PostponedFor is { } pause) ticker.Change(pause + Tick, DerivedStatusWriter.Interval);
                Publish();
                await _gangs.WriteAsync(State, cancellationToken);
            }
        }
        finally
        {
            foreach (var subscription in subscriptions) subscription.Dispose();
            foreach (var writer in statuses) await writer.WhenIdle();
            await _ledger.WhenIdle();
            await _rebalancer.WhenIdle();
        }

        // Each of them limits its own rate.
        void Publish()
        {
            foreach (var writer in statuses) writer.Write(State, cancellationToken);
            metrics.Update(State);
            _ledger.Write(cancellationToken);
            _rebalancer.Update(State, cancellationToken);
        }
    }

    private ClusterState NewState()
    {
        var state = new ClusterState(new(
            (resource, @namespace, name) => _context.Informers.For(resource).Cache.Get(@namespace, name),
            resource => _context.Informers.For(resource).Cache.All()))
        {
            OnCandidate = OnCandidate,
        };
        state.Usage.HalfLife = UsageHalfLife;
        return state;
    }

    /// <summary>Quarantines the object that made a round fail, and prepares a restart from the caches.</summary>
    private async Task RecoverAsync(Exception error, CancellationToken cancellationToken)
    {
        while (_changes.Reader.TryRead(out _)) continue;
        List<ResourceObject> objects =
            [.. _informers.SelectMany(informer => informer.Cache.All()).Where(item => !_quarantine.Withholds(item))];
        var search = new FailureSearch(NewState, _context.Time.GetUtcNow());
        var culprits = search.FindCulprits(objects, cancellationToken);
        foreach (var culprit in culprits) _quarantine.Add(culprit, error);
        if (culprits.Count == 0) await Task.Delay(RestartDelay, _context.Time, cancellationToken);

        // The new state must include every binding that was written, or it would allocate those resources twice.
        await CatchUpAsync(cancellationToken);
    }

    /// <summary>Waits until the caches of pods and offers include every write so far.</summary>
    private async Task CatchUpAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                var latest = await _context.Client.ListAsync(Queue.Resource, ListQuery.All, cancellationToken);
                await _context.Informers.For(Pod.Resource).CatchUpAsync(latest.Revision, cancellationToken);
                await _context.Informers.For(Offer.Resource).CatchUpAsync(latest.Revision, cancellationToken);
                return;
            }
            catch (ApiException)
            {
                await PauseAsync(cancellationToken);
            }
        }
    }

    private void ApplyChanges()
    {
        _ledger.Sample(State);
        _pass.Observe(DequeueChanges(), _context.Time.GetUptime(), _context.Time.GetUtcNow(), _quarantine.Add);
    }

    private IEnumerable<ClusterChange> DequeueChanges()
    {
        foreach (var change in ReadChannel().Concat(_quarantine.ReleaseDue()))
        {
            if (_quarantine.Withholds(change.New)) continue;
            yield return new(change.Old, change.New);

            // By now, a node that cannot be read is in quarantine.
            if (change.Latest.Resource.Kind != Node.Resource.Kind || _quarantine.Withholds(change.New)) continue;
            _rebalancer.Nodes.Observe(change, _context.Time.GetUptime());
        }

        IEnumerable<CacheChange> ReadChannel()
        {
            while (_changes.Reader.TryRead(out var change))
            {
                if (change is { } known) yield return known;
            }
        }
    }

    /// <summary>Runs one pass and writes its decisions, once the writes of earlier ones have an outcome.</summary>
    /// <returns>Whether to run another pass immediately.</returns>
    private async Task<bool> RunPassAsync(
        OfferWriter offers, VolumeReserver volumes, CancellationToken cancellationToken)
    {
        if (await FinishEarlierWritesAsync(offers, volumes, cancellationToken)) return true;
        var decisions = _throttle.Run(_pass);
        if (decisions.Stopped.Count > 0) await _evictions.StopGangsAsync(State, decisions.Stopped, cancellationToken);
        if (decisions.Placed.Count > 0) await ReserveAndBindAsync(decisions.Placed, volumes, cancellationToken);
        if (State.Offers.Unpublished.Count > 0) await offers.PublishAsync(cancellationToken);
        await _evictions.PreemptAsync(State, decisions, cancellationToken);
        return decisions.HasMore || await _reports.WriteAsync(State, cancellationToken) || State.Offers.Ended.Count > 0;
    }

    /// <returns>Whether it has written or read pods, whose changes the next pass must see first.</returns>
    private async Task<bool> FinishEarlierWritesAsync(
        OfferWriter offers, VolumeReserver volumes, CancellationToken cancellationToken)
    {
        if (State.Frameworks.All.Count > 0 && await offers.DeleteEndedAsync(cancellationToken) is [_, ..] deleted)
        {
            // Count the tasks of these offers before freeing their resources.
            await CatchUpAsync(cancellationToken);
            ApplyChanges();
            deleted.ForEach(State.Offers.Release);
        }

        if (State.InFlight(SchedulingPhase.Conflicted) is { Count: > 0 } conflicted)
        {
            if (!await RereadAsync(conflicted, cancellationToken)) await PauseAsync(cancellationToken);
            return true;
        }

        if (State.InFlight(SchedulingPhase.Unacknowledged) is { Count: > 0 } unacknowledged)
        {
            // Retry the same bindings. With different nodes, a first write that did commit would use resources that the
            // scheduler does not count.
            if (!await BindAsync(unacknowledged, cancellationToken)) await PauseAsync(cancellationToken);
            return true;
        }

        if (volumes.DequeueBound() is not [_, ..] provisioned) return false;
        await ReserveAndBindAsync(provisioned, volumes, cancellationToken);
        return true;
    }

    private async Task ReserveAndBindAsync(
        List<ScheduledPod> placed, VolumeReserver volumes, CancellationToken cancellationToken)
    {
        var ready = await volumes.ReserveAsync(placed, cancellationToken);
        if (ready.Count > 0 && !await BindAsync(ready, cancellationToken)) await PauseAsync(cancellationToken);
    }

    private Task PauseAsync(CancellationToken cancellationToken) =>
        Task.Delay(WriteRetry.Interval, _context.Time, cancellationToken);

    /// <summary>Writes the bindings of placed pods.</summary>
    /// <returns>False if some must be retried after a delay.</returns>
    private async Task<bool> BindAsync(List<ScheduledPod> placed, CancellationToken cancellationToken)
    {
        // Only a gang can exceed the limit, and all its pods already hold their resources.
        if (placed.Count > SchedulingPass.PlacementsMax)
        {
            var isAllDone = true;
            foreach (var part in placed.Chunk(SchedulingPass.PlacementsMax))
            {
                isAllDone &= await BindAsync([.. part], cancellationToken);
            }

            return isAllDone;
        }

        var bindings = placed.ConvertAll(pod => pod.Binding);
        var spans = !ObjectTraces.IsEnabled ? null : placed.ConvertAll(pod => ObjectTraces
            .StartLeaf("schedule", "Pod", pod.Pod.As<Pod>().Metadata, _context.Time.GetUtcNow())
            ?.SetTag("k8s.node.name", pod.NodeName));
        IReadOnlyList<ApiStatus?> outcomes;
        try
        {
            outcomes = await _context.Client.BindAsync(bindings, cancellationToken);
        }
        catch (ApiException rejection)
        {
            _context.Logger.Rejected(Name, $"a batch of {placed.Count} bindings", rejection.Status.Message);
            foreach (var pod in placed) State.FinishBinding(pod, SchedulingPhase.Unacknowledged);
            return false;
        }
        finally
        {
            spans?.ForEach(span => span?.Dispose());
        }

        var isDone = true;
        for (var index = 0; index < placed.Count; index++)
        {
            var pod = placed[index];
            var binding = bindings[index];
            if (outcomes[index] is { } rejection)
            {
                var isChanged = rejection.Reason is "NotFound" or "Conflict";
                State.FinishBinding(pod, isChanged ? SchedulingPhase.Conflicted : SchedulingPhase.Waiting);
                isDone &= isChanged;
                if (isChanged || ++pod.RejectionCount < RejectionsMax) continue;
                State.Apply(new(pod.Pod, null));
                _quarantine.Add(pod.Pod, new ApiException(rejection));
                continue;
            }

            if (!TryAcquireEventQuota()) continue;
            RecordEvent(pod, "Normal", "Scheduled",
                $"Successfully assigned {binding.Namespace}/{binding.Name} to {binding.NodeName}"
                    + (pod.Class.IsRevocable ? ", on revocable capacity" : ""));
        }

        return isDone;
    }

    /// <summary>Re-reads the pods whose binding was rejected because they had changed.</summary>
    /// <returns>False if some reads must be retried after a delay.</returns>
    private async Task<bool> RereadAsync(List<ScheduledPod> conflicted, CancellationToken cancellationToken)
    {
        var results = new (bool IsKnown, ResourceObject? Pod)[conflicted.Count];
        var parallel = new ParallelOptions
        {
            MaxDegreeOfParallelism = ConcurrentRequestsMax,
            CancellationToken = cancellationToken,
        };
        await Parallel.ForAsync(0, conflicted.Count, parallel, async (index, stop) =>
        {
            try
            {
                results[index] = (true, await _context.Client.GetAsync(conflicted[index].Pod.Key, stop));
            }
            catch (ApiException rejection)
            {
                results[index] = (rejection.IsNotFound, null);
            }
        });
        for (var index = 0; index < conflicted.Count; index++)
        {
            if (results[index].IsKnown) State.ResolveConflict(conflicted[index], results[index].Pod);
        }

        return results.All(result => result.IsKnown);
    }

    // Limit by time rather than per round, because a faster loop has smaller rounds.
    private bool TryAcquireEventQuota()
    {
        if (_context.Time.GetElapsedTime(_eventSecondStart) >= TimeSpan.FromSeconds(1))
        {
            _eventSecondStart = _context.Time.GetTimestamp();
            _eventCount = 0;
        }

        return ++_eventCount <= ScheduledEventsPerSecondMax;
    }

    private void RecordEvent(ScheduledPod pod, string type, string reason, string message) =>
        _context.Events.Record(Name,
            new PlanStep.Event(pod.Pod.Key, pod.Pod.Uid, pod.Pod.ResourceVersion.ToString(), type, reason, message));
}
