using System.Collections.Immutable;
using ControlPlane.Client.Events;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Controllers.Runtime;

/// <summary>
/// Runs controllers with their shared informers. Each call to <see cref="RunAsync"/> covers one leadership
/// term: it creates new controllers and awaits every task before returning, so terms never overlap.
/// </summary>
/// <param name="client">The API client. In-process on a server.</param>
/// <param name="create">Creates the controllers of one term.</param>
/// <param name="time">The clock, or null for the system clock.</param>
/// <param name="logger">The logger, or null to disable logging.</param>
public sealed class ControllerManager(
    IResourceClient client,
    Func<ControllerContext, IEnumerable<IController>> create,
    TimeProvider? time = null,
    ILogger? logger = null)
{
    /// <summary>Concurrent reconciles per kind. Workers mostly wait for Raft commits and are not CPU-bound.</summary>
    public const int DefaultWorkers = 8;

    // A crash is a bug and would recur immediately. The delay keeps it from flooding the log.
    private static readonly TimeSpan RestartDelay = TimeSpan.FromSeconds(1);

    /// <summary>The source of retry jitter. Must be thread-safe.</summary>
    public Random Random { get; init; } = Random.Shared;

    /// <inheritdoc cref="InformerSet.Caches"/>
    public SharedCaches? Caches { get; init; }

    /// <summary>Returns a revision that includes every write so far. Shared caches catch up to it first.</summary>
    public Func<long> LatestRevision { get; init; } = () => 0;

    internal bool WritesEvents { get; init; } = true;

    private readonly TimeProvider _time = time ?? TimeProvider.System;
    private readonly ILogger _logger = logger ?? NullLogger.Instance;

    /// <summary>
    /// Runs until canceled (on loss of leadership or shutdown), then completes normally. Never faults: if a controller
    /// crashes, all controllers are restarted.
    /// </summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            if (await RunTermAsync(cancellationToken) is not { } fault) return;
            _logger.ControllerCrashed(fault, RestartDelay.TotalSeconds);
            await Task.Delay(RestartDelay, _time, cancellationToken)
                .ContinueWith(static _ => { }, TaskScheduler.Default);
        }
    }

    private async Task<Exception?> RunTermAsync(CancellationToken cancellationToken)
    {
        using var term = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var events = new EventRecorder(client, _time, _logger);
        var informers = new InformerSet(client, _time, _logger, Random)
        {
            Events = events,
            Caches = Caches,
            RevisionMin = LatestRevision(),
        };
        var context = new ControllerContext(client, informers, events, _time, _logger) { Random = Random };
        ImmutableArray<IController> controllers = [.. create(context)];

        Exception? fault = null;
        var tasks = controllers.Select(controller => controller.RunAsync(term.Token))
            .Append(informers.RunAsync(term.Token)).ToList();
        if (WritesEvents) tasks.Add(events.RunAsync(term.Token));
        while (tasks.Count > 0)
        {
            var ended = await Task.WhenAny(tasks);
            tasks.Remove(ended);
            if (ended.IsFaulted) fault ??= ended.Exception.GetBaseException();
            // A controller that exits early has crashed. Stop the others, which may depend on it.
            await term.CancelAsync();
        }

        return cancellationToken.IsCancellationRequested
            ? null
            : fault ?? new InvalidOperationException("a controller exited unexpectedly");
    }
}
