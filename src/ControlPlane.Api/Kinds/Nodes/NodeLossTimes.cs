namespace ControlPlane.Api.Kinds.Nodes;

/// <summary>
/// The timeouts for marking a node unreachable and evicting its pods. All servers must use the same values, because the
/// leader enforces them while each server passes them to its agents and applies them to new pods.
/// </summary>
public sealed record NodeLossTimes
{
    /// <summary>
    /// A preset for clusters of one or a few hosts. A failed node's pods are rescheduled after about 20 seconds.
    /// </summary>
    public static readonly NodeLossTimes Quick = new()
    {
        GracePeriod = TimeSpan.FromSeconds(8),
        NotReadyTolerationSeconds = 12,
        UnreachableTolerationSeconds = 12,
    };

    /// <summary>
    /// The time without a heartbeat after which a node's status becomes unknown. Agents renew their lease four times
    /// per period, so a short one adds writes: 10,000 nodes at 8 seconds cause 5,000 writes per second.
    /// </summary>
    public TimeSpan GracePeriod { get; init; } = TimeSpan.FromSeconds(40);

    /// <summary>The default time for which a pod tolerates a node that is not ready.</summary>
    public int NotReadyTolerationSeconds { get; init; } = 300;

    /// <summary>The default time for which a pod tolerates an unreachable node.</summary>
    public int UnreachableTolerationSeconds { get; init; } = 300;

    /// <summary>Whether stateless pods get a shorter time. False if it was configured.</summary>
    public bool AllowsFastRecovery { get; init; }
}
