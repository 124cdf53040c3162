using System.ComponentModel;

namespace ControlPlane.Api.Wire;

/// <summary>One server's pings to the agents that announce <see cref="AgentHello.HasPing"/>. Thread-safe.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IAgentPings
{
    /// <summary>The number of such agents that are connected.</summary>
    int AgentCount { get; }

    /// <summary>Pings the agents of these nodes, or all for null. Never waits.</summary>
    void Ping(IEnumerable<string>? nodes);

    PingResult ResultOf(string node);

    /// <summary>Returns the nodes whose result is pending or disconnected.</summary>
    IEnumerable<string> SilentNodes();
}

/// <summary>The outcome of the last ping to a node's agent.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum PingResult
{
    /// <summary>The agent has not been pinged, has not connected, or is of a release without pings.</summary>
    Unknown,

    Responded,

    /// <summary>The stream is open, but nothing has arrived since the ping.</summary>
    Pending,

    /// <summary>The stream has closed recently, as it does when the agent exits on a running host.</summary>
    Disconnected,
}
