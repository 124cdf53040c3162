using ControlPlane.Api.Control;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Client.Events;

namespace ControlPlane.Agent.Networking.State;

/// <summary>A reason why this node does not serve an object as written.</summary>
internal sealed record NetworkWarning<T>(T About, string Message, string Reason = NetworkWarnings.BudgetExceeded);

/// <summary>Records an event when a warning appears, and another when it ends. Not thread-safe.</summary>
internal sealed class NetworkWarnings(EventRecorder events, string component, string node)
{
    public const string BudgetExceeded = "BudgetExceeded";

    private Dictionary<(string? Uid, string Message), PlanStep.Event> _reported = [];

    public void Report<T>(IReadOnlyList<NetworkWarning<T>> warnings) where T : class, IResource<T>
    {
        var current = new Dictionary<(string? Uid, string Message), PlanStep.Event>();
        foreach (var (about, message, reason) in warnings)
        {
            var warning = Plan.EventOnCreate(about, "Warning", reason, $"node {node}: {message}");
            var key = (about.Metadata.Uid, message);
            if (current.TryAdd(key, warning) && !_reported.Remove(key)) events.Record(component, warning);
        }

        foreach (var ended in _reported.Values)
        {
            var message = Resolutions.MessageFor(ended.Message);
            events.Record(component, ended with { Type = "Normal", Reason = Resolutions.Reason, Message = message });
        }

        _reported = current;
    }
}
