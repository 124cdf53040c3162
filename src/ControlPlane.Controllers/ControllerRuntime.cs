using System.Collections.Immutable;
using ControlPlane.Api.Clients;
using ControlPlane.Client.Events;
using ControlPlane.Controllers.Runtime;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace ControlPlane.Controllers;

/// <summary>Runs the controllers while this server leads. One call of <see cref="RunAsync"/> is one term of leadership:
/// it starts with empty caches and ends with every task awaited, so that two terms never overlap.</summary>
/// <param name="client">The API; in process on a server.</param>
/// <param name="options">Times and bounds.</param>
/// <param name="time">Null: the system's clock.</param>
/// <param name="logger">Null: silent.</param>
/// <param name="others">Controllers besides the built-in ones, such as the scheduling loop; each is made anew for every
/// term.</param>
public sealed class ControllerRuntime(
    IResourceClient client,
    ControllerOptions? options = null,
    TimeProvider? time = null,
    ILogger? logger = null,
    params ImmutableArray<Func<ControllerContext, IController>> others)
{
    // A fault is a bug that would come again at once; a second keeps the log readable.
    private static readonly TimeSpan RestartDelay = TimeSpan.FromSeconds(1);

    /// <summary>Whether the built-in controllers run as well: on a server, but not in a plug-in.</summary>
    public bool HasBuiltIns { get; init; } = true;

    /// <summary>Called when a term begins, before any controller is made. Null: nothing is.</summary>
    public Action<ControllerContext>? OnTerm { get; init; }

    private readonly TimeProvider _time = time ?? TimeProvider.System;
    private readonly ILogger _logger = logger ?? NullLogger.Instance;

    /// <summary>Works until cancelled (leadership is lost, the server stops); then completes. Never faults: should a
    /// controller fall, all are started anew.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            if (await RunTermAsync(cancellationToken) is not { } fault) return;
            _logger.ControllerFell(fault, RestartDelay.TotalSeconds);
            await Task.Delay(RestartDelay, _time, cancellationToken)
                .ContinueWith(static _ => { }, TaskScheduler.Default);
        }
    }

    private async Task<Exception?> RunTermAsync(CancellationToken cancellationToken)
    {
        using var term = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var settings = options ?? new();
        var events = new EventRecorder(client, _time, _logger);
        var informers = new InformerSet(client, _time, _logger, settings.Chance) { Events = events };
        var context = new ControllerContext(client, informers, events, _time, _logger) { Chance = settings.Chance };
        OnTerm?.Invoke(context);
        ImmutableArray<IController> controllers =
            [.. HasBuiltIns ? BuiltIns.For(context, settings) : [], .. others.Select(make => make(context))];

        Exception? fault = null;
        var tasks = controllers.Select(controller => controller.RunAsync(term.Token))
            .Append(informers.RunAsync(term.Token)).Append(events.RunAsync(term.Token)).ToList();
        while (tasks.Count > 0)
        {
            var ended = await Task.WhenAny(tasks);
            tasks.Remove(ended);
            if (ended.IsFaulted) fault ??= ended.Exception.GetBaseException();
            // One that ends before its time has fallen; the others would go on half-blind.
            await term.CancelAsync();
        }

        return cancellationToken.IsCancellationRequested
            ? null
            : fault ?? new InvalidOperationException("a controller ended before its time");
    }
}
