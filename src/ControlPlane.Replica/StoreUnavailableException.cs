namespace ControlPlane.Replica;

/// <summary>
/// Thrown when the store is temporarily unavailable: there is no leader or quorum, or the member is stopping. Retry
/// later.
/// </summary>
public sealed class StoreUnavailableException(string message, Exception? inner = null) : Exception(message, inner);
