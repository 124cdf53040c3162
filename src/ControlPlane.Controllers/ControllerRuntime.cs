using System.Collections.Immutable;
using ControlPlane.Controllers.Runtime;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Controllers;

/// <summary>Runs the built-in controllers while this server is the leader.</summary>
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
    private readonly ControllerOptions _options = options ?? new();

    /// <inheritdoc cref="ControllerManager.Caches"/>
    public SharedCaches? Caches { get; init; }

    /// <inheritdoc cref="ControllerManager.LatestRevision"/>
    public Func<long> LatestRevision { get; init; } = () => 0;

    /// <inheritdoc cref="ControllerManager.RunAsync"/>
    public Task RunAsync(CancellationToken cancellationToken) => new ControllerManager(client, Create, time, logger)
    {
        Random = _options.Random,
        Caches = Caches,
        LatestRevision = LatestRevision,
    }.RunAsync(cancellationToken);

    private IEnumerable<IController> Create(ControllerContext context) =>
        [.. BuiltInControllers.For(context, _options), .. others.Select(make => make(context))];
}
