using System.Globalization;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>The cluster size, workload and faults generated from a seed.</summary>
internal sealed record ControlPlan
{
    public required int NodeCount { get; init; }

    /// <summary>The duration of the workload and the faults. The run is fault-free afterward.</summary>
    public required TimeSpan FaultDuration { get; init; }

    /// <summary>The fraction of calls that are lost, from 0 to 1.</summary>
    public required double LossRate { get; init; }

    public required int LatencyMillisecondsMax { get; init; }

    /// <summary>The maximum lag of one cache behind the others, or 0 for none.</summary>
    public required int LagMillisecondsMax { get; init; }

    /// <summary>The interval between faults, or zero for none.</summary>
    public required TimeSpan FaultInterval { get; init; }

    public required bool HasClockJumps { get; init; }

    public required bool HasFramework { get; init; }

    /// <summary>Whether nodes report revocable capacity, and preemptible queues use it.</summary>
    public bool HasBorrowers { get; init; }

    /// <summary>Whether Workflows run, and the leader also crashes right after their writes.</summary>
    public bool HasWorkflows { get; init; }

    /// <summary>Whether nodes have GPUs and are drained, and more tenants add services, gangs and releases.</summary>
    public bool IsMixed { get; init; }

    public static ControlPlan Generate(SeededRandom random) => new()
    {
        NodeCount = (int)random.Between(1, 4),
        FaultDuration = TimeSpan.FromSeconds(random.Between(60, 240)),
        LossRate = random.NextBool(0.5) ? random.Fraction() * 0.1 : 0,
        LatencyMillisecondsMax = random.Pick([1, 5, 50, 500]),
        LagMillisecondsMax = random.Pick([0, 0, 10, 300]),
        FaultInterval = random.NextBool(0.8) ? TimeSpan.FromSeconds(random.Between(3, 40)) : TimeSpan.Zero,
        HasClockJumps = random.NextBool(0.3),
        HasFramework = random.NextBool(0.3),
    };

    public override string ToString()
    {
        string?[] faults =
        [
            LossRate > 0 ? string.Create(CultureInfo.InvariantCulture, $"{LossRate:P1} of calls lost") : null,
            LagMillisecondsMax > 0 ? $"caches late by up to {LagMillisecondsMax} ms" : null,
            FaultInterval > TimeSpan.Zero ? $"a fault every {FaultInterval.TotalSeconds:F0} s" : null,
            HasClockJumps ? "clock jumps" : null,
            HasWorkflows ? "crashes between workflow steps" : null,
            IsMixed ? "drains" : null,
        ];
        return $"{NodeCount} nodes, latency ≤ {LatencyMillisecondsMax} ms, {FaultDuration.TotalSeconds:F0} s of faults; "
            + string.Join(", ", faults.Where(fault => fault is not null));
    }
}
