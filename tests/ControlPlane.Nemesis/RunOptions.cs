using ControlPlane.Nemesis.Workloads;

namespace ControlPlane.Nemesis;

/// <summary>The settings of one nemesis run.</summary>
internal sealed record RunOptions
{
    public int MemberCount { get; init; } = 3;

    public TimeSpan Span { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Determines the faults and their order. Timing depends on the host, so a seed makes a failure likely to recur,
    /// but only the simulator replays exactly.
    /// </summary>
    public int Seed { get; init; } = 1;

    public WorkloadOptions Workload { get; init; } = new();
}
