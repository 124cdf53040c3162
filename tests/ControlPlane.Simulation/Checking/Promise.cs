namespace ControlPlane.Simulation.Checking;

/// <summary>Thrown when an invariant is violated.</summary>
internal sealed class BrokenPromiseException(string promise) : Exception(promise);

internal static class Promise
{
    public static void That(bool isKept, string promise)
    {
        if (!isKept) throw new BrokenPromiseException(promise);
    }

    /// <summary>Builds the message only on failure. For checks that run on every step.</summary>
    public static void That<T>(bool isKept, T about, Func<T, string> promise)
    {
        if (!isKept) throw new BrokenPromiseException(promise(about));
    }
}
