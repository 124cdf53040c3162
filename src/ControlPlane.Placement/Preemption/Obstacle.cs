namespace ControlPlane.Placement.Preemption;

/// <summary>Why a pod may not preempt. If several reasons apply, the last one here is reported.</summary>
public enum Obstacle
{
    /// <summary>There is none, or preemption could not help the pod.</summary>
    None,

    /// <summary>The victim is in the same queue and has no lower priority, or it is critical.</summary>
    Priority,

    /// <summary>The victim's queue has a higher tier.</summary>
    Tier,

    /// <summary>The victim's queue would lose guaranteed capacity.</summary>
    Guarantee,

    /// <summary>The victim's queue would be left with too small a share.</summary>
    Share,

    /// <summary>The pod has <c>preemptionPolicy: Never</c>.</summary>
    Policy,

    /// <summary>The capacity is free, but reserved.</summary>
    Reservation,

    /// <summary>The preemption would repeat a cycle. See <see cref="PreemptionHistory"/>.</summary>
    Cycle,

    /// <summary>A disruption budget protects the victim.</summary>
    Budget,
}

/// <summary>Why a pod may preempt a victim, unless an <see cref="Obstacle"/> applies.</summary>
public enum Ground
{
    Critical,
    Revocable,
    Priority,
    Guarantee,
    Tier,
    Share,
}
