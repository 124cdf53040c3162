using ControlPlane.Api.Kinds;
using ControlPlane.Controllers.Definitions;
using ControlPlane.Controllers.Runtime;
using Microsoft.Extensions.Logging;

namespace ControlPlane.Controllers;

/// <summary>Keeps the controllers' caches current on every server, so that a new leader lists nothing.</summary>
public static class WarmStandby
{
    /// <summary>Runs until canceled, and writes nothing.</summary>
    public static Task RunAsync(
        SharedCaches caches, TimeProvider time, ILogger logger, CancellationToken cancellationToken) =>
        new ControllerManager(caches.Client, Create, time, logger) { Caches = caches, WritesEvents = false }
            .RunAsync(cancellationToken);

    // The garbage collector reads almost every kind, so a narrower list would save little.
    private static IEnumerable<IController> Create(ControllerContext context)
    {
        foreach (var kind in KindTable.Served.All)
        {
            // The events of events.k8s.io are those of the core group.
            if (kind.Verbs.Contains("watch") && kind.Group != "events.k8s.io") context.Informers.For(kind);
        }

        return [new CustomKindInformers(context)];
    }
}
