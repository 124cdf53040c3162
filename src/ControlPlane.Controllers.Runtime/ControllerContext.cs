using ControlPlane.Client.Events;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Controllers.Runtime;

/// <summary>The dependencies shared by the controllers of one leadership term.</summary>
/// <param name="Client">The API client for writes.</param>
/// <param name="Informers">The shared informers for reads.</param>
/// <param name="Events">The event recorder.</param>
/// <param name="Time">The clock.</param>
/// <param name="Logger">The logger.</param>
public sealed record ControllerContext(
    IResourceClient Client,
    InformerSet Informers,
    EventRecorder Events,
    TimeProvider Time,
    ILogger Logger)
{
    /// <summary>The source of retry jitter.</summary>
    public Random Random { get; init; } = Random.Shared;
}
