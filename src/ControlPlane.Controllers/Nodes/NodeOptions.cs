using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Quantities;
using ControlPlane.Api.Wire;

namespace ControlPlane.Controllers.Nodes;

/// <summary>Options for node failure detection and pod eviction.</summary>
public sealed record NodeOptions
{
    /// <summary>
    /// Creates options from the given timeouts. Nodes are checked eight times per grace period, but at most once a
    /// second.
    /// </summary>
    public static NodeOptions Of(NodeLossTimes times) => new()
    {
        SweepPeriod = TimeSpan.FromTicks(
            Math.Clamp(times.GracePeriod.Ticks / 8, TimeSpan.TicksPerSecond, 5 * TimeSpan.TicksPerSecond)),
        GracePeriod = times.GracePeriod,
        DefaultToleration = Saturating.Seconds(times.UnreachableTolerationSeconds),
    };

    /// <summary>
    /// The source of agent heartbeats. If null, only Lease renewals and status updates prove liveness.
    /// </summary>
    public HeartbeatListener? Heartbeats { get; init; }

    /// <summary>This server's streams to the agents. If null, no pod is replaced before its eviction.</summary>
    public IAgentPings? Pings { get; init; }

    /// <summary>
    /// The cluster-wide limit on Lease renewals per second. Heartbeats replace the rest. If it is too high, renewals
    /// dominate the store's load. If it is too low, Leases in small clusters appear stale.
    /// </summary>
    public double RenewalsPerSecondMax { get; init; } = 50;

    /// <summary>The interval between node health checks.</summary>
    public TimeSpan SweepPeriod { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The time without a heartbeat after which a node's status becomes Unknown.</summary>
    public TimeSpan GracePeriod { get; init; } = TimeSpan.FromSeconds(40);

    /// <summary>The grace period of a node that has never reported its status.</summary>
    public TimeSpan StartupGracePeriod { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>
    /// The time for which a pod without its own toleration stays on an unreachable or not-ready node.
    /// </summary>
    public TimeSpan DefaultToleration { get; init; } = TimeSpan.FromSeconds(300);

    /// <summary>
    /// The number of nodes per second on which eviction starts. Limits the damage of a false positive.
    /// </summary>
    public double EvictionsPerSecond { get; init; } = 0.1;

    /// <summary>
    /// The fraction of unreachable nodes at which a network partition is assumed and eviction from them stops.
    /// </summary>
    public double PartitionThreshold { get; init; } = 0.55;

    /// <summary>
    /// The time for which a Node must be absent before its pods are deleted, in case it registers again.
    /// </summary>
    public TimeSpan DeletedNodeQuarantine { get; init; } = TimeSpan.FromSeconds(40);

    /// <summary>The retention of a Lease that has no Node.</summary>
    public TimeSpan OrphanLeaseLifetime { get; init; } = TimeSpan.FromMinutes(5);
}
