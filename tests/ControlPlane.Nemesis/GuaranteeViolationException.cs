namespace ControlPlane.Nemesis;

/// <summary>Thrown when the store violates a guarantee and the run cannot continue.</summary>
internal sealed class GuaranteeViolationException(string message) : Exception(message);
