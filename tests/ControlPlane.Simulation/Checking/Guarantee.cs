namespace ControlPlane.Simulation.Checking;

/// <summary>Thrown when an invariant is violated.</summary>
internal sealed class GuaranteeViolationException(string message) : Exception(message);

internal static class Guarantee
{
    public static void That(bool holds, string message)
    {
        if (!holds) throw new GuaranteeViolationException(message);
    }

    /// <summary>Builds the message only on failure. For checks that run on every step.</summary>
    public static void That<T>(bool holds, T about, Func<T, string> message)
    {
        if (!holds) throw new GuaranteeViolationException(message(about));
    }
}
