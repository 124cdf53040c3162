namespace ControlPlane.Api.Wire;

/// <summary>An agent's own measurements, which the servers export as the node's metrics.</summary>
public sealed record AgentStatus
{
    /// <summary>The time on the agent's clock.</summary>
    public DateTimeOffset Time { get; init; }

    public long ResidentBytes { get; init; }

    public double CpuSeconds { get; init; }

    /// <summary>The size of the file system that holds the data directory.</summary>
    public long DiskSizeBytes { get; init; }

    public long DiskFreeBytes { get; init; }

    /// <summary>Null if the agent has no client certificate.</summary>
    public DateTimeOffset? CertificateExpires { get; init; }

    /// <summary>The image pulls since the agent started, including failed ones.</summary>
    public long PullCount { get; init; }

    public long FailedPullCount { get; init; }

    public double PullSeconds { get; init; }

    /// <summary>Whether other nodes responded, by tunnel address. Null unless the request asked for a probe.</summary>
    public IReadOnlyDictionary<string, bool>? Peers { get; init; }

    /// <summary>The failures of background tasks by name. Null from older agents.</summary>
    public IReadOnlyDictionary<string, long>? TaskFailures { get; init; }
}
