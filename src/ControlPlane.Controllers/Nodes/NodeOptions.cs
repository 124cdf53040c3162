using ControlPlane.Api.Kinds.Nodes;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.Nodes;

/// <summary>When a node counts as lost, and what happens to its pods.</summary>
public sealed record NodeOptions
{
    /// <summary>For a cluster with these times. Nodes are looked at eight times within the grace, but not more than
    /// once a second.</summary>
    public static NodeOptions Of(NodeLossTimes times) => new()
    {
        SweepPeriod = TimeSpan.FromTicks(
            Math.Clamp(times.GracePeriod.Ticks / 8, TimeSpan.TicksPerSecond, 5 * TimeSpan.TicksPerSecond)),
        GracePeriod = times.GracePeriod,
        DefaultToleration = Saturating.Seconds(times.UnreachableTolerationSeconds),
    };

    /// <summary>Null: only leases and status are signs of life.</summary>
    public BeatListener? Beats { get; init; }

    /// <summary>In a cluster whose nodes would renew more leases than this, beats take the place of the rest. Too
    /// large: the store does little else. Too small: leases of small clusters look stale.</summary>
    public double RenewalsPerSecondMax { get; init; } = 50;

    /// <summary>Between two looks at all nodes.</summary>
    public TimeSpan SweepPeriod { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Silence after which a node's state is unknown.</summary>
    public TimeSpan GracePeriod { get; init; } = TimeSpan.FromSeconds(40);

    /// <summary>The same for a node that never told its state.</summary>
    public TimeSpan StartupGracePeriod { get; init; } = TimeSpan.FromSeconds(60);

    /// <summary>The time for which a pod that does not say it itself stays on a node that is lost or not
    /// ready.</summary>
    public TimeSpan DefaultToleration { get; init; } = TimeSpan.FromSeconds(300);

    /// <summary>Nodes a second whose pods are given up. It bounds the damage of a mistake.</summary>
    public double EvictionsPerSecond { get; init; } = 0.1;

    /// <summary>The share of silent nodes from which on the network counts as the cause, and no pod is taken from
    /// them.</summary>
    public double CutOffShare { get; init; } = 0.55;

    /// <summary>The time for which a node must be gone from the API before its pods are deleted: it may register
    /// again.</summary>
    public TimeSpan GoneQuarantine { get; init; } = TimeSpan.FromSeconds(40);

    /// <summary>The time for which a lease without a node is kept.</summary>
    public TimeSpan OrphanLeaseLifetime { get; init; } = TimeSpan.FromMinutes(5);
}
