using System.Collections.Immutable;
using ControlPlane.Api.Clients;
using ControlPlane.Client.Events;
using ControlPlane.Controllers.Runtime;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Controllers;

/// <summary>
/// Runs the controllers while this server is the leader. Each call to <see cref="RunAsync"/> covers one leadership
/// term: it starts with empty caches and awaits every task before returning, so terms never overlap.
/// </summary>
/// <param name="client">The API client. In-process on a server.</param>
/// <param name="options">Intervals and limits.</param>
/// <param name="time">The clock, or null for the system clock.</param>
/// <param name="logger">The logger, or null to disable logging.</param>
/// <param name="others">
/// Factories for additional controllers, such as the scheduling loop. Called once per term.
/// </param>
public sealed class ControllerRuntime(
    IResourceClient client,
    ControllerOptions? options = null,
    TimeProvider? time = null,
    ILogger? logger = null,
    params ImmutableArray<Func<ControllerContext, IController>> others)
{
    // A crash is a bug and would recur immediately. The delay keeps it from flooding the log.
    private static readonly TimeSpan RestartDelay = TimeSpan.FromSeconds(1);

    /// <summary>Whether to run the built-in controllers too. True on a server, false in a plug-in.</summary>
    public bool HasBuiltIns { get; init; } = true;

    /// <summary>An optional callback invoked at the start of each term, before any controller is created.</summary>
    public Action<ControllerContext>? OnTermStarted { get; init; }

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
        var settings = options ?? new();
        var events = new EventRecorder(client, _time, _logger);
        var informers = new InformerSet(client, _time, _logger, settings.Random) { Events = events };
        var context = new ControllerContext(client, informers, events, _time, _logger) { Random = settings.Random };
        OnTermStarted?.Invoke(context);
        ImmutableArray<IController> controllers =
            [.. HasBuiltIns ? BuiltInControllers.For(context, settings) : [], .. others.Select(make => make(context))];

        Exception? fault = null;
        var tasks = controllers.Select(controller => controller.RunAsync(term.Token))
            .Append(informers.RunAsync(term.Token)).Append(events.RunAsync(term.Token)).ToList();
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
