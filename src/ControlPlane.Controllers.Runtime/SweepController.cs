using System.Collections.Immutable;
using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Namespaces;
using ControlPlane.Client.Informers;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// Periodically reconciles all objects at once. Used for decisions that need a global view, such as the number of
/// unreachable nodes, and for expiring old objects.
/// </summary>
internal sealed class SweepController : IController
{
    // Coalesces a burst of changes, such as a thousand nodes registering, into a few sweeps.
    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(100);

    // About ten times the cost of checking one object, which bounds the CPU share of sweeps in a large cluster.
    private static readonly TimeSpan PausePerObject = TimeSpan.FromMicroseconds(50);

    private readonly ControllerContext _context;
    private readonly TimeSpan _period;
    private readonly Func<World, Plan> _sweep;
    private readonly ImmutableArray<Informer> _informers;
    private readonly PlanExecutor _executor;
    private readonly Lock _lock = new();
    private TaskCompletionSource _woken = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <param name="period">The interval between sweeps when nothing triggers one.</param>
    /// <param name="reads">The kinds in the world. The first is the kind whose objects are all scanned.</param>
    /// <param name="sweep">
    /// A pure function. Its plan's steps cover unrelated objects, so a rejected step does not block the others.
    /// </param>
    /// <param name="wakes">A kind whose changes trigger an immediate sweep, or null.</param>
    public SweepController(ControllerContext context, string name, TimeSpan period,
        ImmutableArray<ResourceDescriptor> reads, Func<World, Plan> sweep, ResourceDescriptor? wakes = null)
    {
        _context = context;
        Name = name;
        _period = period;
        _sweep = sweep;
        _informers = [.. reads.Select(context.Informers.For)];
        _executor = new(context.Client, context.Events, name);
        if (wakes is not null) WakeOn(wakes, _ => true);
    }

    public string Name { get; }

    /// <summary>Makes changes to some objects of a kind trigger a sweep. Call it before the controller runs.</summary>
    public void WakeOn(ResourceDescriptor resource, Func<ResourceObject, bool> isRelevant) =>
        _context.Informers.For(resource).OnChange(change =>
        {
            if (isRelevant(change.Latest)) Wake();
        });

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            foreach (var informer in _informers) await informer.WhenSynced(cancellationToken);
            while (true)
            {
                var woken = NextTrigger();
                var again = await SweepAsync(cancellationToken);
                var pause = PausePerObject * _informers[0].Cache.Count;
                await Task.Delay(pause > PauseMin ? pause : PauseMin, _context.Time, cancellationToken);
                await WaitAsync(woken, again < _period ? again.Value : _period, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The leadership term has ended.
        }
    }

    /// <summary>Runs one sweep and executes its plan. Sweeps share state, so they must not overlap.</summary>
    /// <returns>The delay until the next sweep, or null for the normal period.</returns>
    internal async Task<TimeSpan?> SweepAsync(CancellationToken cancellationToken)
    {
        try
        {
            var plan = _sweep(new CacheWorld(_informers, _context.Time.GetUtcNow()));
            _context.ReportFailures(Name, "sweep", plan);
            var outcomes = await _executor.ExecutePerObjectAsync(plan, cancellationToken);
            foreach (var rejected in outcomes.OfType<PlanOutcome.Rejected>())
            {
                // An object that could not be created cannot have events, so its namespace gets them.
                var subject = rejected.Subject;
                var owner = Find(subject) ?? Find(new(Namespace.Resource, null, subject.Namespace ?? "kube-system"));
                _context.ReportRejection(Name, owner, rejected);
            }

            return plan.ReconcileAfter;
        }
        catch (Exception error) when (error is not OperationCanceledException
            || !cancellationToken.IsCancellationRequested)
        {
            _context.Logger.SweepFailed(error, Name);
            ControllerMetrics.CountError(Name);
            return null;
        }
    }

    private ResourceObject? Find(ResourceKey key) =>
        _informers.FirstOrDefault(informer => informer.Resource == key.Resource)?.Cache.Get(key.Namespace, key.Name);

    private async Task WaitAsync(Task woken, TimeSpan delay, CancellationToken cancellationToken)
    {
        using var wait = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await Task.WhenAny(woken, Task.Delay(delay, _context.Time, wait.Token));
        await wait.CancelAsync();
        cancellationToken.ThrowIfCancellationRequested();
    }

    // Call before a sweep, so that changes during the sweep trigger the next one.
    private Task NextTrigger()
    {
        lock (_lock)
        {
            if (_woken.Task.IsCompleted) _woken = new(TaskCreationOptions.RunContinuationsAsynchronously);
            return _woken.Task;
        }
    }

    private void Wake()
    {
        lock (_lock) _woken.TrySetResult();
    }
}
