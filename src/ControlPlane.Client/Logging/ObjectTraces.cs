using System.Diagnostics;
using ControlPlane.Api.Wire;

namespace ControlPlane.Client.Logging;

/// <summary>Adds spans to the trace that last changed an object's spec.</summary>
public static class ObjectTraces
{
    private static readonly ActivitySource Source = new("ControlPlane.Objects");

    public static bool IsEnabled => Source.HasListeners();

    /// <summary>Starts a span and makes it current, so that the caller's writes continue the trace.</summary>
    /// <returns>Null if tracing is off or the object is not part of a trace.</returns>
    public static Activity? Start(string operation, string kind, ObjectMeta metadata, DateTimeOffset now) =>
        IsEnabled && ActivityContext.TryParse(
            TraceAnnotation.ParentOf(metadata.Annotations, now), null, isRemote: true, out var parent)
            ? Source.StartActivity($"{operation} {kind}", ActivityKind.Consumer, parent)
                ?.SetTag("k8s.namespace.name", metadata.Namespace).SetTag("k8s.object.name", metadata.Name)
            : null;

    /// <summary>Starts a span that is not current, for work that is batched or that starts background tasks.</summary>
    public static Activity? StartLeaf(string operation, string kind, ObjectMeta metadata, DateTimeOffset now)
    {
        var current = Activity.Current;
        var span = Start(operation, kind, metadata, now);
        if (span is not null) Activity.Current = current;
        return span;
    }
}
