using ControlPlane.Api.Control;
using ControlPlane.Api.Resources;
using ControlPlane.Client.Events;

namespace ControlPlane.Agent.Networking.State;

/// <summary>A reason why this node does not serve an object as written.</summary>
internal sealed record NetworkWarning<T>(T About, string Message, string Reason = NetworkWarnings.BudgetExceeded);

/// <summary>Records an event for each warning that the previous call did not have. Not thread-safe.</summary>
internal sealed class NetworkWarnings(EventRecorder events, string component, string node)
{
    public const string BudgetExceeded = "BudgetExceeded";

    private HashSet<(string Uid, string Message)> _reported = [];

    public void Report<T>(IReadOnlyList<NetworkWarning<T>> warnings) where T : class, IResource<T>
    {
        foreach (var (about, message, reason) in warnings)
        {
            if (_reported.Contains((about.Metadata.Uid, message))) continue;
            events.Record(component, Plan.EventOnCreate(about, "Warning", reason, $"node {node}: {message}"));
        }

        _reported = [.. warnings.Select(warning => (warning.About.Metadata.Uid, warning.Message))];
    }
}
