using ControlPlane.Api.Wire;

namespace ControlPlane.ApiServer.Agents;

/// <summary>An agent's stream, to this server or to another one. Thread-safe.</summary>
internal interface IAgent
{
    /// <summary>When the stream was opened, as a timestamp of this server's clock.</summary>
    long ConnectedAt { get; }

    /// <summary>False for the agents of releases without pings.</summary>
    bool HasPing { get; }

    /// <inheritdoc cref="AgentHello.Instance"/>
    string? Instance { get; }

    PingResult PingResult { get; }

    /// <summary>Never waits.</summary>
    void Ping();

    /// <summary>Requests a log or a <see cref="UsageReport"/>.</summary>
    /// <param name="request">Its ID is replaced.</param>
    Task<AgentResponse> RequestAsync(AgentStreamMessage request, CancellationToken cancellationToken);
}
