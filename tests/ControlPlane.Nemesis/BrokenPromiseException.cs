namespace ControlPlane.Nemesis;

/// <summary>Thrown when the store violates a guarantee and the run cannot continue.</summary>
internal sealed class BrokenPromiseException(string promise) : Exception(promise);
