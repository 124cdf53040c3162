namespace ControlPlane.Scheduling.State;

/// <summary>The time up to which usage is accounted for, and how fast it decays.</summary>
internal sealed class UsageClock
{
    public static readonly TimeSpan DefaultHalfLife = TimeSpan.FromHours(24);

    public TimeSpan HalfLife { get; set; } = DefaultHalfLife;

    /// <summary>The time of the last sample.</summary>
    public DateTimeOffset Now { get; set; }

    /// <summary>Returns the weight that an average keeps after some time.</summary>
    public double RetainedAfter(TimeSpan elapsed) => Math.Pow(0.5, Math.Max(0, elapsed / HalfLife));
}
