namespace ControlPlane.Client;

/// <summary>Exponential backoff with a cap, and jitter so that clients do not all retry at once.</summary>
/// <param name="Base">The first delay.</param>
/// <param name="Cap">The maximum delay, including jitter.</param>
/// <param name="Jitter">The fraction of each delay that is randomized, from 0 to 1.</param>
public sealed record Backoff(TimeSpan Base, TimeSpan Cap, double Jitter)
{
    /// <summary>
    /// For lost connections and failed lists. Fast enough to mask a leader change without flooding a server that is
    /// down.
    /// </summary>
    public static readonly Backoff Connections = new(TimeSpan.FromMilliseconds(200), TimeSpan.FromSeconds(15), 0.5);

    /// <summary>
    /// For failed work items. The first retry masks a write conflict, and the cap bounds the load from permanent
    /// failures.
    /// </summary>
    public static readonly Backoff Work = new(TimeSpan.FromMilliseconds(5), TimeSpan.FromMinutes(5), 0.1);

    /// <summary>Returns the delay before attempt <paramref name="failures"/> + 1.</summary>
    /// <param name="failures">The number of consecutive failures, at least 1.</param>
    /// <param name="chance">A random number from 0 to 1.</param>
    public TimeSpan After(int failures, double chance)
    {
        Invariant.That(failures >= 1 && chance is >= 0 and <= 1);
        // Limit the exponent to avoid overflow. 2^30 times the base exceeds any practical cap.
        var full = Math.Min(Base.Ticks * Math.Pow(2, Math.Min(failures - 1, 30)), Cap.Ticks);
        return TimeSpan.FromTicks((long)(full * (1 - Jitter + Jitter * chance)));
    }

    /// <summary>Returns the delay that follows <paramref name="previous"/>, or the first. It has no jitter.</summary>
    internal TimeSpan Next(TimeSpan? previous) =>
        previous is { Ticks: > 0 } delay ? TimeSpan.FromTicks(Math.Min(delay.Ticks * 2, Cap.Ticks)) : Base;
}
