namespace ControlPlane.TraceReplay;

/// <summary>A trace cannot be read or replayed. The message gives the cause and the next step.</summary>
internal sealed class TraceException(string message) : Exception(message);
