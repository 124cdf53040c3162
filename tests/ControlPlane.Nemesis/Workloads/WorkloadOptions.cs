namespace ControlPlane.Nemesis.Workloads;

/// <summary>The size of the client workload.</summary>
internal sealed record WorkloadOptions
{
    public int WriterCount { get; init; } = 64;

    public int ReaderCount { get; init; } = 16;

    /// <summary>
    /// The number of active registers. There are half as many lists, so about three of 80 clients contend for each key.
    /// </summary>
    public int RegisterCount { get; init; } = 16;

    public int ListCount => RegisterCount / 2;

    /// <summary>
    /// The time after which keys are replaced, because the cost of the linearizability check grows with a key's
    /// history.
    /// </summary>
    public TimeSpan KeyLife { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>The average delay between two calls of one client.</summary>
    public TimeSpan Pause { get; init; } = TimeSpan.FromMilliseconds(40);

    /// <summary>The time after which a call's outcome is unknown.</summary>
    public TimeSpan CallTimeout { get; init; } = TimeSpan.FromSeconds(2);
}
